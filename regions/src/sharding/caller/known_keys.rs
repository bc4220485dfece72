//! A cache of the refs to the keys of one shard whose actors this node has looked for.
//!
//! The next message to a forgotten key costs a request to the shard. So the table keeps the keys
//! whose actors run, and a *sweep* forgets the others. The caller passes in the present time.
//!
//! Other nodes do not report the ends of their actors, and a monitor for each key would flood the
//! session. So the table monitors only one actor, the *sample*. When that actor has ended, the
//! actors that were idle for longer have most likely ended too.

use std::any::Any;
use std::collections::HashMap;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, MaybeDone, maybe_done};
use quorate::sending::Redirector;
use quorate::{Actor, ExitReason};
use tokio::task::coop::unconstrained;

use super::key_redirector::KeyRedirector;

/// No key is forgotten while the table has fewer keys than this.
const KEYS_MIN: usize = 256;
/// The most keys that a sweep keeps, not counting keys whose refs the program holds. This makes a
/// million for all 64 shards.
const KEYS_MAX: usize = 16_384;
/// A key counts as in use for this long after its last use, because an idle actor lives this long
/// by default.
const IN_USE_FOR: Duration = Duration::from_mins(10);

/// The redirector of each known key.
pub(super) struct KnownKeys {
    /// The redirector, and the time of its last use.
    keys: HashMap<Box<str>, (Box<dyn KeyRedirector>, Instant)>,
    /// The number of keys after the last sweep, and its time.
    swept: (usize, Instant),
    sample: Option<Sample>,
}

/// The monitored actor of one key.
struct Sample {
    /// The time of the key's last use.
    used: Instant,
    exit: MaybeDone<BoxFuture<'static, ExitReason>>,
}

impl KnownKeys {
    pub(super) fn new(now: Instant) -> Self {
        let (keys, swept) = (HashMap::new(), (0, now));
        Self {
            keys,
            swept,
            sample: None,
        }
    }

    /// Returns the redirector of a key, which `make` makes if the key is not known.
    ///
    /// # Panics
    ///
    /// When the key was known with another type.
    pub(super) fn get<A: Actor>(
        &mut self,
        key: &str,
        now: Instant,
        make: impl FnOnce() -> Redirector<A>,
    ) -> Redirector<A> {
        if let Some(known) = self.use_known(key, now) {
            return Redirector::clone(known.downcast_ref().expect("a name has one type"));
        }
        let made = make();
        self.insert(key, Box::new(made.clone()), now);
        made
    }

    fn use_known(&mut self, key: &str, now: Instant) -> Option<&dyn Any> {
        let (known, used) = self.keys.get_mut(key)?;
        *used = now;
        Some(&**known)
    }

    fn insert(&mut self, key: &str, redirector: Box<dyn KeyRedirector>, now: Instant) {
        // A sweep after each growth by a quarter costs a constant time for each key.
        let (kept, at) = self.swept;
        let is_due = self.keys.len() > kept + kept / 4 || now >= at + IN_USE_FOR;
        if is_due && self.keys.len() >= KEYS_MIN {
            self.sweep(now);
        }
        self.keys.insert(key.into(), (redirector, now));
    }

    /// Forgets the keys that are not in use, and random keys beyond [`KEYS_MAX`]. Forgetting the
    /// oldest keys instead would make every lookup miss in a program that cycles through its keys.
    fn sweep(&mut self, now: Instant) {
        let ended = self.sample.take_if(Sample::has_ended).map(|it| it.used);
        let mut room = 0..KEYS_MAX;
        self.keys.retain(|_, (known, used)| {
            let is_in_use = now < *used + IN_USE_FOR && Some(*used) > ended;
            // A ref that the program holds must stay equal to the next ref of its key.
            known.is_shared() || (known.is_located() && is_in_use && room.next().is_some())
        });
        self.keys.shrink_to(2 * self.keys.len());
        self.swept = (self.keys.len(), now);
        self.sample = self.choose_sample();
    }

    /// Monitors an actor such that a third of the keys have been idle for longer. When that actor
    /// ends, a sweep can forget that third, which is more than the table grows between two sweeps.
    fn choose_sample(&self) -> Option<Sample> {
        let mut keys: Vec<_> = self.keys.values().filter(|it| !it.0.is_shared()).collect();
        let third = keys.len().checked_sub(1)? / 3;
        let (known, used) = *keys.select_nth_unstable_by_key(third, |it| it.1).1;
        let exit = maybe_done(known.exited());
        let mut sample = Sample { used: *used, exit };
        // The first poll sets the monitor.
        sample.has_ended();
        Some(sample)
    }
}

impl Sample {
    fn has_ended(&mut self) -> bool {
        unconstrained(&mut self.exit).now_or_never().is_some()
    }
}

#[cfg(test)]
mod tests {
    use quorate::host::ActorAddress;
    use quorate::prelude::*;
    use quorate::remote::{ConnectOptions, ListenOptions, Listener};

    use super::*;

    #[actor]
    #[derive(Default)]
    struct Cart;

    #[actor]
    impl Cart {
        pub fn ping(&self) {}
    }

    #[tokio::test]
    async fn the_keys_of_actors_that_have_ended_on_another_node_are_forgotten() {
        const AWAKE: usize = 300;
        static FRONT: Name<Cart> = Name::new("front");
        let (near, far) = (System::new("near"), System::new("far"));
        far.spawn(Cart::spec().name(FRONT))
            .await
            .expect("it starts");
        let listener = Listener::bind_with(([127, 0, 0, 1], 0).into(), ListenOptions::cluster("c"));
        let listener = listener.await.expect("a free port");
        listener.serve("far", &far).expect("a new label");
        let peer = near.connect(listener.local_addr(), ConnectOptions::new("c", "far"));
        let peer = peer.await.expect("a session");
        let front = peer.lookup(FRONT).await.expect("it is there");
        let (mut known, mut carts) = (KnownKeys::new(Instant::now()), Vec::new());
        for key in 0..10 * AWAKE {
            carts.push(far.spawn(Cart::spec()).await.expect("it starts"));
            let at = ActorAddress::of(&carts[key]).and_then(|it| it.into_ref(&near));
            let found = known.get::<Cart>(&key.to_string(), Instant::now(), || {
                ActorRef::redirected().0
            });
            found.set(&at.expect("a cart"), 1);
            if let Some(idle) = key.checked_sub(AWAKE) {
                assert!(known.keys.contains_key(idle.to_string().as_str()));
                far.terminate(&carts[idle]).await;
            }
            front.ping().await.expect("the session has caught up");
            assert!(known.keys.len() < 3 * AWAKE);
        }
    }

    #[tokio::test]
    async fn keys_in_use_are_kept_up_to_the_bound_and_idle_ones_are_forgotten() {
        let cart = System::new("shop").spawn(Cart::spec()).await;
        let (cart, now) = (cart.expect("it starts"), Instant::now());
        let mut known = KnownKeys::new(now);
        let make = || ActorRef::redirected().0;
        let held = known.get("held", now, make).actor();
        let mut hits = |keys: usize| {
            let found = (0..keys).filter(|key| {
                let known = known.get(&key.to_string(), now, make);
                let is_hit = known.is_located();
                known.set(&cart, 1);
                is_hit
            });
            found.count()
        };
        assert_eq!([hits(KEYS_MAX), hits(KEYS_MAX)], [0, KEYS_MAX]);
        hits(2 * KEYS_MAX);
        assert!(hits(2 * KEYS_MAX) > KEYS_MAX / 4);
        assert!(known.keys.len() < KEYS_MAX * 4 / 3);

        known.get("new", now + IN_USE_FOR, make);
        assert_eq!(known.keys.len(), 2);
        assert_eq!(known.get("held", now, make).actor(), held);
    }
}
