{{- /*
Deletes expired data and creates partitions, every `push.maintenance_every`. Its role can delete everything, so it runs
apart from the push-workers and as another user, and the network policies let it connect only to the database. It opens
no port and has no probes: `hooksctl status` and the alert HooksMaintenanceLate check its results instead.
*/}}
{{- $job := dict "root" $ "name" "maintenance" "settings" .Values.maintenance "image" "push-worker"
  "secrets" (list "maintenance") "userId" 10002 -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "hooks.metadata" $job | nindent 2 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "hooks.selector" $job | nindent 6 }}
  {{- /*
  With an invalid hooks.yaml, the new pod exits at once, and the old one stays. The two can overlap: a lock allows one
  run at a time, and neither applies a shorter retention than the services have.
  */}}
  minReadySeconds: 20
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  template:
    metadata:
      {{- include "hooks.podMetadata" $job | nindent 6 }}
    spec:
      {{- include "hooks.pod" $job | nindent 6 }}
      containers:
        - name: maintenance
          args: [--maintain]
          {{- include "hooks.container" $job | nindent 10 }}
          env:
            {{- include "hooks.roleVariable" $job | nindent 12 }}
            {{- include "hooks.variables" $job | nindent 12 }}
