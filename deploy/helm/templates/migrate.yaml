{{- /*
Migrates the database. Until it has run, pods of the new build are not ready, and those of the old build keep working.

It is an ordinary Job, because tools that only render templates would not run a hook. Kubernetes can't change a Job's
pod, so the name has a hash of that pod.
*/}}
{{- $roles := list "ingest" "subscribe" "push_worker" "inspector" "maintenance" }}
{{- $job := dict "root" $ "name" "migrate" "settings" .Values.migrate "image" "hooksctl" "roles" $roles
  "secrets" (concat $roles (list "administrator" "bootstrap_token")) }}

{{- define "hooks.migrationPod" -}}
{{- $database := .root.Values.database -}}
metadata:
  {{- include "hooks.podMetadata" . | nindent 2 }}
spec:
  restartPolicy: OnFailure
  {{- include "hooks.pod" . | nindent 2 }}
  containers:
    - name: migrate
      args: [migrate]
      {{- include "hooks.container" . | nindent 6 }}
      env:
        {{- include "hooks.ownerVariable" . | nindent 8 }}
        {{- /* Without it, a user who lacks CREATEROLE would get a single role, as which no pod can log in. */}}
        - {name: HOOKS_ROLE_PREFIX, value: {{ $database.rolePrefix | quote }}}
        {{- range .roles }}
        - {name: HOOKS_{{ upper . }}_PASSWORD_FILE, value: /run/secrets/hooks/database/{{ . }}}
        {{- end }}
        - {name: HOOKS_BOOTSTRAP_TOKEN_FILE, value: /run/secrets/hooks/database/bootstrap_token}
        {{- include "hooks.variables" . | nindent 8 }}
{{- end }}

{{- $pod := include "hooks.migrationPod" $job }}
{{- $job = set $job "suffix" (print "-" ($pod | sha256sum | trunc 10)) -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "hooks.metadata" $job | nindent 2 }}
spec:
  backoffLimit: 20
  template:
    {{- $pod | nindent 4 }}
