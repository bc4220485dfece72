//! Lists keys and agendas. A majority answers, so a list misses no confirmed save (K13).

use crate::lease::Time;
use crate::mutations::Mutation;
use crate::records::merge::{self, MergedHeads};
use crate::records::message::{Order, RecordReply, ShardRead};
use crate::records::record::{Agenda, WallTime};

use super::rounds::RoundPurpose;
use super::{RecordOutcome, RecordTicket, ShardHolder};

/// A key in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListedKey {
    /// The key has a record.
    Present(String),
    /// Only some regions have a record. A load decides.
    Disputed(String),
}

impl ShardHolder {
    /// Lists up to `limit` keys in byte order, from the key `from` on.
    pub fn list_keys(&mut self, now: Time, ticket: RecordTicket, from: &str, limit: u16) {
        let question = ShardRead::Heads(Order::Keys, Some(from.to_owned()), limit);
        self.begin_list(now, ticket, question);
    }

    /// Lists about `limit` entries of an agenda that follow `after`. An entry may be outdated.
    pub fn list_due(
        &mut self,
        now: Time,
        ticket: RecordTicket,
        agenda: Agenda,
        after: Option<(WallTime, String)>,
        limit: u16,
    ) {
        self.begin_list(now, ticket, ShardRead::Due(agenda, after, limit));
    }

    fn begin_list(&mut self, now: Time, ticket: RecordTicket, question: ShardRead) {
        if self.check_room(ticket) {
            self.begin_round(now, RoundPurpose::List(ticket), self.read_op(question));
        }
    }

    pub(super) fn advance_list(&mut self, round: u64, ticket: RecordTicket) {
        let replies = self.rounds[&round].replies().map(|(_, reply)| reply);
        let (mut heads, mut dues) = (Vec::new(), Vec::new());
        for reply in replies {
            match reply {
                RecordReply::Heads(page) => heads.push(page),
                RecordReply::Due(page) => dues.push(page.clone()),
                _ => {}
            }
        }
        let lacking = usize::from(Mutation::ListsFromTooFew.is_planted());
        let outcome = if heads.len() + lacking >= self.quorum() && !heads.is_empty() {
            let MergedHeads { rows, next } = merge::heads(Order::Keys, &heads);
            let keys = rows.into_iter().filter_map(|(key, heads)| {
                match heads.iter().filter(|it| it.size.is_some()).count() {
                    0 => None,
                    count if count == heads.len() => Some(ListedKey::Present(key)),
                    _ if self.keys.get(&*key).is_some_and(|it| it.is_busy()) => {
                        Some(ListedKey::Present(key))
                    }
                    _ => Some(ListedKey::Disputed(key)),
                }
            });
            RecordOutcome::Keys(keys.collect(), next)
        } else if dues.len() + lacking >= self.quorum() && !dues.is_empty() {
            RecordOutcome::Due(merge::agendas(dues))
        } else {
            return;
        };
        self.rounds.remove(&round);
        self.complete(ticket, Ok(outcome));
    }
}
