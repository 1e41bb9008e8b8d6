# Makes Prometheus's operator scrape a release named `hooks`, with the labels that deploy/prometheus/rules.yml needs.
# WE HAVE NOT RUN THIS EXAMPLE.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: hooks
  labels:
    # What your Prometheus's podMonitorSelector asks for. With kube-prometheus-stack, that is the name of its release.
    release: kube-prometheus-stack
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: hooks
  podMetricsEndpoints:
    - port: admin
      interval: 15s
      relabelings:
        - {targetLabel: job, replacement: hooks}
        - {targetLabel: service, sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component]}
