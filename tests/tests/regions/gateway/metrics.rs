//! Each route counts its answers by their status, and records their times.

use metrics_exporter_prometheus::PrometheusBuilder;
use tests::simulate;

use super::one_node;

#[test]
fn a_route_counts_its_statuses_under_the_path_that_the_program_has_listed() {
    // The first recorder of a process calibrates a clock, for which it needs the real time.
    drop(PrometheusBuilder::new().build_recorder());
    simulate(async || {
        let recorder = PrometheusBuilder::new().build_recorder();
        let _recording = metrics::set_default_local_recorder(&recorder);
        let (_cluster, ann) = one_node().await;
        ann.post("/loans/car/start", "", r#"{"input":1}"#).await;
        for id in ["car", "boat", "house"] {
            ann.get(&format!("/loans/{id}/status")).await;
        }
        let text = recorder.handle().render();
        let route = r#"route="/loans/{id}/status",method="get""#;
        for line in [
            format!(r#"quorate_gateway_requests_total{{{route},status="200"}} 1"#),
            format!(r#"quorate_gateway_requests_total{{{route},status="404"}} 2"#),
            format!("quorate_gateway_request_seconds_count{{{route}}} 3"),
        ] {
            assert!(text.lines().any(|it| it == line), "{line} in {text}");
        }
    });
}
