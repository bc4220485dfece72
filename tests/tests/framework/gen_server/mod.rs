//! Cases of OTP's `gen_server_SUITE` under their own names, and the rules R38 to R42 of a server.
//!
//! The rules are in `docs/internals/supervision-rules.md`. `stop8`, `stop9`, `cast_fast` and
//! `call_remote*` run between two systems over a socket, all others in virtual time.
//!
//! Cases that do not apply:
//!
//! | Case | Reason |
//! |---|---|
//! | `stop3`, and the bad return in `call` | an invalid timeout and a reply of another type do not compile |
//! | `stop5` | a name belongs to one system; there is no second form that includes the node |
//! | `stop6`, `stop7`, `stop10`, and `start` under `global` and `via` | names across nodes are part of `quorate-regions` |
//! | `abcast`, `multi_server` forms | a cast goes to one ref; the user writes the loop over several |
//! | `reqid_collection_*` with labels | the futures are the collection; their owner knows what each stands for |
//!
//! An actor of another node cannot be stopped from here. `stop8` and `stop9` show what its refs
//! return after its own node has stopped it.

mod server;

mod calls;
mod hooks;
mod lifecycle;
mod nodes;
