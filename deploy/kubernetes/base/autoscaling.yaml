# Scales push-workers by the deliveries that could start now and wait only for a worker. The backlog of a slow or failing
# receiver does not count, because more workers would not reduce it. Every worker reports the total in the database,
# so the metrics adapter must use the maximum, not the sum. For prometheus-adapter:
#
#   externalRules:
#     - seriesQuery: 'hooks_push_claimable_deliveries'
#       metricsQuery: 'max(hooks_push_claimable_deliveries{<<.LabelMatchers>>}) by (<<.GroupBy>>)'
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
        metric: {name: hooks_push_claimable_deliveries}
        # Per worker. One that keeps up claims every 20 ms, and leaves fewer than this at 2,000 events per second.
        target: {type: AverageValue, averageValue: "50"}
  behavior:
    # The number varies from one moment to the next. Scale up slowly, and down more slowly.
    scaleUp:
      stabilizationWindowSeconds: 60
      policies: [{type: Pods, value: 2, periodSeconds: 60}]
    scaleDown:
      stabilizationWindowSeconds: 600
      policies: [{type: Pods, value: 1, periodSeconds: 120}]
