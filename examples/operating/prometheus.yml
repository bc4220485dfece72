# A configuration of Prometheus for nodes that have the token and the certificate of the deployment
# guides. Replace the targets, or find them by a discovery of Prometheus.
rule_files: [alerts.yml]
scrape_configs:
  # The alerts find nodes that are down by this name.
  - job_name: quorate
    # Otherwise a label `region` of the targets would replace that of the metrics.
    honor_labels: true
    scheme: https
    authorization: { credentials_file: monitor-token }
    tls_config: { ca_file: admin.pem, server_name: shop-admin }
    static_configs:
      - targets: ["shop-1.us-east.internal:9001", "shop-1.us-west.internal:9001"]
