# Scales push-workers by the number of due deliveries. Every worker reports the same number, the total in the database,
# so the metrics adapter must use the maximum, not the sum. For prometheus-adapter:
#
#   externalRules:
#     - seriesQuery: 'hooks_push_due_deliveries'
#       metricsQuery: 'max(hooks_push_due_deliveries{<<.LabelMatchers>>}) by (<<.GroupBy>>)'
#       resources: {overrides: {namespace: {resource: namespace}}}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: hooks-push-worker
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: hooks-push-worker}
  minReplicas: 2
  # More workers need more than PostgreSQL's default 100 connections (shared/docs/guides/kubernetes.md).
  maxReplicas: 4
  metrics:
    - type: External
      external:
        metric: {name: hooks_push_due_deliveries}
        # Due deliveries per worker. With 256 slots and receivers that respond in 100 ms, a worker sends 2,000 per
        # second.
        target: {type: AverageValue, averageValue: "1000"}
  behavior:
    # More workers do not help if the backlog comes from a failed receiver. Scale up slowly, and down more slowly.
    scaleUp:
      stabilizationWindowSeconds: 60
      policies: [{type: Pods, value: 2, periodSeconds: 60}]
    scaleDown:
      stabilizationWindowSeconds: 600
      policies: [{type: Pods, value: 1, periodSeconds: 120}]
