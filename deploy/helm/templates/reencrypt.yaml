{{- /*
A template for `kubectl create job --from`, which never runs by itself. `admin reencrypt` needs both the owner's password
and the encryption keys, which no other pod has.
*/}}
{{- $job := dict "root" $ "name" "reencrypt" "settings" .Values.migrate "image" "hooksctl"
  "secrets" (list "administrator") "hasKeys" true -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "hooks.metadata" $job | nindent 2 }}
spec:
  suspend: true
  schedule: "@yearly"
  jobTemplate:
    spec:
      {{- /* Some network plugins block a new pod for a moment. Running the command twice is harmless. */}}
      backoffLimit: 2
      template:
        metadata:
          {{- include "hooks.podMetadata" $job | nindent 10 }}
        spec:
          restartPolicy: Never
          {{- include "hooks.pod" $job | nindent 10 }}
          containers:
            - name: reencrypt
              args: [admin, reencrypt]
              {{- include "hooks.container" $job | nindent 14 }}
              env:
                {{- include "hooks.ownerVariable" $job | nindent 16 }}
                {{- include "hooks.variables" $job | nindent 16 }}
