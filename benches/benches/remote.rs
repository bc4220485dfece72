//! Messages between two systems over loopback TCP, beside raw sockets.
//!
//! A message is `{id, account, amount, memo: 16 bytes}`, or 64 KiB in `remote_cast_64_kib`.
//! `quorate_tls` sends the same over mutual TLS. `quorate_own_actors` has an actor for each caller.
//! With the feature `regions`, `quorate_keyed` has a keyed one.

#![allow(missing_docs, reason = "criterion's macros make public items")]

use benches::remote::{GROUPS, Load, RawSockets, TwoSystems};
use criterion::{Criterion, criterion_group, criterion_main};
use quorate::remote::{Pem, Tls};

fn groups(criterion: &mut Criterion) {
    let tls = tls();
    for (name, load) in GROUPS {
        let mut group = criterion.benchmark_group(name);
        group.throughput(load.throughput());
        let plain = TwoSystems::open();
        let protected = TwoSystems::open_with(|listen, connect| {
            (listen.tls(tls.clone()), connect.tls(tls.clone()))
        });
        for (name, systems) in [("quorate", plain), ("quorate_tls", protected)] {
            group.bench_function(name, |it| it.iter_custom(|count| systems.run(load, count)));
            systems.close();
        }
        if let Load::Calls {
            callers: callers @ 2..,
        } = load
        {
            let systems = TwoSystems::open();
            let run = systems.with_own_actors(callers);
            group.bench_function("quorate_own_actors", |it| it.iter_custom(&run));
            drop(run);
            systems.close();
        }
        #[cfg(feature = "regions")]
        if let Load::Calls { callers } = load {
            let nodes = benches::remote::TwoNodes::open();
            // Starts the actors, which would else take all the time to warm up.
            nodes.run(callers, callers);
            group.bench_function("quorate_keyed", |it| {
                it.iter_custom(|count| nodes.run(callers, count));
            });
            nodes.close();
        }
        let raw = RawSockets::open();
        group.bench_function("raw_tcp", |it| it.iter_custom(|count| raw.run(load, count)));
        group.finish();
    }
}

/// Returns a certificate that both ends show, and accept.
fn tls() -> Tls {
    let node = rcgen::generate_simple_self_signed(["node".to_owned()]).expect("a certificate");
    let certificate = node.cert.pem();
    Tls::new(Pem {
        authorities: certificate.as_bytes(),
        certificate: certificate.as_bytes(),
        key: node.signing_key.serialize_pem().as_bytes(),
    })
    .expect("the key is that of the certificate")
}

criterion_group!(remote, groups);
criterion_main!(remote);
