//! Messages between two systems over loopback TCP, beside raw sockets.
//!
//! A message is `{id, account, amount, memo: 16 bytes}`, or 64 KiB in `remote_cast_64_kib`.
//! `quorate_tls` sends the same over mutual TLS. `quorate_own_actors` has an actor for each caller.
//! With the feature `regions`, `quorate_keyed` has a keyed one. The sessions of `quorate_sleeping`
//! never poll their sockets, as those of `raw_tcp` do not.

use benches::remote::{GROUPS, Load, RawSockets, TwoSystems};
use benches::turns::{self, Way};
use criterion::Criterion;
use quorate::remote::{Pem, Tls};

fn main() {
    if turns::are_wanted() {
        for (name, load) in GROUPS.into_iter().filter(|it| turns::is_chosen(it.0)) {
            with_ways(load, |ways| turns::compare(name, ways));
        }
        return;
    }
    let mut criterion = Criterion::default().configure_from_args();
    for (name, load) in GROUPS {
        let mut group = criterion.benchmark_group(name);
        group.throughput(load.throughput());
        with_ways(load, |ways| {
            for (name, run) in ways {
                group.bench_function(*name, |it| it.iter_custom(&mut *run));
            }
        });
        group.finish();
    }
    criterion.final_summary();
}

/// Opens all ways to send this load for the time of `measure`.
fn with_ways(load: Load, measure: impl FnOnce(&mut [Way<'_>])) {
    let tls = tls();
    let plain = TwoSystems::open();
    let protected = TwoSystems::open_with(|listen, connect| {
        (listen.tls(tls.clone()), connect.tls(tls.clone()))
    });
    let (sleeping, raw) = (TwoSystems::open_sleeping(), RawSockets::open());
    #[cfg(feature = "regions")]
    let nodes = matches!(load, Load::Calls { .. }).then(benches::remote::TwoNodes::open);
    let mut ways: Vec<Way<'_>> = vec![
        ("quorate", Box::new(|count| plain.run(load, count))),
        ("quorate_tls", Box::new(|count| protected.run(load, count))),
    ];
    if let Load::Calls { callers } = load {
        let run = |count| sleeping.run(load, count);
        ways.push(("quorate_sleeping", Box::new(run)));
        if callers > 1 {
            let run = plain.with_own_actors(callers);
            ways.push(("quorate_own_actors", Box::new(run)));
        }
        #[cfg(feature = "regions")]
        if let Some(nodes) = &nodes {
            // Starts the actors, which would else take all the time to warm up.
            nodes.run(callers, callers);
            let run = move |count| nodes.run(callers, count);
            ways.push(("quorate_keyed", Box::new(run)));
        }
    }
    ways.push(("raw_tcp", Box::new(|count| raw.run(load, count))));
    measure(&mut ways);
    drop(ways);
    for systems in [plain, protected, sleeping] {
        systems.close();
    }
    #[cfg(feature = "regions")]
    if let Some(nodes) = nodes {
        nodes.close();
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
