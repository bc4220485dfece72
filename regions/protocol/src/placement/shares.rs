//! Plans the fewest moves after which each node has its share of a set of shards. Pure code.
//!
//! A shard moves if that lowers the sum of `held² / weight` over all nodes, which leads to the
//! apportionment of Sainte-Laguë. Whether a move lowers the sum depends only on the two nodes
//! involved, so any subset of the planned moves is an improvement. Each node can therefore carry
//! out its own moves independently, and moves never go in circles.

/// One node's weight, and the number of shards of the set that it holds.
#[derive(Debug, Clone, Copy)]
pub struct Share {
    /// A node with weight 0 gives all its shards away.
    pub weight: u32,
    pub held: u32,
}

impl Share {
    /// Returns the cost of giving the node its `number`-th shard, counted from 1. The cost is
    /// proportional to the resulting increase in `held² / weight`.
    fn cost(self, number: u32) -> f64 {
        (f64::from(number) - 0.5) / f64::from(self.weight)
    }
}

/// Returns the moves, each as the indexes `(from, to)` into `nodes`. If several nodes are equally
/// good targets, the earliest of them gets the shard.
pub fn even_out(mut nodes: Vec<Share>) -> Vec<(usize, usize)> {
    let mut moves = Vec::new();
    loop {
        let all = || nodes.iter().zip(0..);
        let last = all().filter(|(it, _)| it.held > 0);
        let last = last.map(|(it, at)| (it.cost(it.held), at));
        let next = all().map(|(it, at)| (it.cost(it.held + 1), at));
        let dearest = last.max_by(|a, b| a.0.total_cmp(&b.0));
        let cheapest = next.min_by(|a, b| a.0.total_cmp(&b.0));
        let Some(((_, from), (_, to))) = dearest.zip(cheapest).filter(|(a, b)| a.0 > b.0) else {
            return moves;
        };
        nodes[from].held -= 1;
        nodes[to].held += 1;
        moves.push((from, to));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes `(weight, held)` for each node. Returns how many shards each node holds after the
    /// moves, and the number of moves.
    fn evened(nodes: &[(u32, u32)]) -> (Vec<u32>, usize) {
        let shares = nodes.iter().map(|&(weight, held)| Share { weight, held });
        let moves = even_out(shares.collect());
        let mut held: Vec<_> = nodes.iter().map(|it| it.1).collect();
        for (from, to) in &moves {
            held[*from] -= 1;
            held[*to] += 1;
        }
        (held, moves.len())
    }

    #[test]
    fn equal_nodes_differ_by_one_shard_at_most_and_keep_an_odd_one() {
        assert_eq!(
            evened(&[(100, 0), (100, 64), (100, 0)]),
            (vec![21, 22, 21], 42)
        );
        assert_eq!(evened(&[(100, 21), (100, 21), (100, 22)]).1, 0);
    }

    #[test]
    fn a_new_node_costs_only_the_moves_of_its_own_share() {
        let mut nodes = vec![(100, 2); 32];
        nodes.push((100, 0));
        assert_eq!(evened(&nodes).1, 1);
    }

    #[test]
    fn shares_follow_the_weights() {
        assert_eq!(evened(&[(0, 20), (100, 44), (300, 0)]).0, [0, 16, 48]);
        assert_eq!(evened(&[(0, 20), (0, 44)]).1, 0);
    }
}
