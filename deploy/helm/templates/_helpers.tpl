{{/*
The templates below that describe one component take a dictionary with these keys:

  root       The chart's context, `$`.
  name       The component, such as `push-worker`.
  settings   Its values, such as `.Values.pushWorker`.
  image      The last part of its image's name.
  secrets    The keys of `existingSecret` that it may read, apart from the encryption key.
  hasKeys    Whether it gets the encryption key.
*/}}

{{/* What all names begin with. It leaves room for a component and a hash within 63 characters. */}}
{{- define "hooks.fullname" -}}
{{- $name := ternary .Release.Name (printf "%s-hooks" .Release.Name) (contains "hooks" .Release.Name) -}}
{{- $name = .Values.fullnameOverride | default $name -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) -}}
  {{- fail (printf "%s can't begin the name of a Service: set fullnameOverride to at most 40 letters, digits and dashes, with a letter first" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* The namespace and the labels of every object. */}}
{{- define "hooks.commonMetadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  app.kubernetes.io/name: {{ include "hooks.fullname" . | quote }}
  app.kubernetes.io/instance: {{ .Release.Name | quote }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The name, the namespace and the labels of a component's object. */}}
{{- define "hooks.metadata" -}}
name: {{ include "hooks.fullname" .root }}-{{ .name }}{{ .suffix | default "" }}
{{ include "hooks.commonMetadata" .root }}
  app.kubernetes.io/component: {{ .name }}
{{- end }}

{{/*
Selects a component's pods. The name tells releases apart. Never change it, because a Deployment's selector is
immutable.
*/}}
{{- define "hooks.selector" -}}
app.kubernetes.io/name: {{ include "hooks.fullname" .root | quote }}
app.kubernetes.io/component: {{ .name }}
{{- end }}

{{- define "hooks.config" -}}
{{ .Values.config | default (.Files.Get "hooks.yaml") }}
{{- end }}

{{/* The name changes with the file. That rolls the pods, and old pods never see a new file that may be invalid. */}}
{{- define "hooks.configName" -}}
{{ include "hooks.fullname" . }}-config-{{ include "hooks.config" . | sha256sum | trunc 10 }}
{{- end }}

{{/*
The `variable` with the URL for a `user` whose password is the Secret's `key`. That file is read for each new connection.
An entry of `extraEnv` with the same name takes its place.
*/}}
{{- define "hooks.databaseVariable" -}}
{{- $db := .component.root.Values.database -}}
{{- $url := printf "postgres://%s@%s:%d/%s?sslmode=%s" (urlquery .user) $db.host (int $db.port) $db.name $db.sslMode -}}
{{- if $db.caSecret.name -}}
  {{- $url = print $url "&sslrootcert=/run/secrets/hooks/authority/ca.crt" -}}
{{- else if eq $db.sslMode "verify-full" -}}
  {{- $url = print $url "&sslrootcert=system" -}}
{{- else if eq $db.sslMode "verify-ca" -}}
  {{- fail "database.sslMode verify-ca needs database.caSecret.name" -}}
{{- end -}}

{{- $extraNames := list -}}
{{- range .component.settings.extraEnv }}{{ $extraNames = append $extraNames .name }}{{ end -}}
{{- if not (has .variable $extraNames) -}}
- name: {{ .variable }}
  value: {{ printf "%s&password_file=/run/secrets/hooks/database/%s" $url .key | quote }}
{{- end -}}
{{- end }}

{{/* The variable with which a component connects as its own role. */}}
{{- define "hooks.roleVariable" -}}
{{- $role := .name | replace "-" "_" -}}
{{- $variable := printf "HOOKS_%s_DATABASE_URL" (upper $role) -}}
{{- $user := printf "%s_%s" .root.Values.database.rolePrefix $role -}}
{{- include "hooks.databaseVariable" (dict "component" . "variable" $variable "user" $user "key" $role) -}}
{{- end }}

{{/* The variable with which a component connects as the database's owner. */}}
{{- define "hooks.ownerVariable" -}}
{{- $user := .root.Values.database.user -}}
{{- include "hooks.databaseVariable" (dict "component" . "variable" "HOOKS_DATABASE_URL" "user" $user "key" "administrator") -}}
{{- end }}

{{/* The variables of every container. */}}
{{- define "hooks.variables" -}}
- {name: HOOKS_ENVIRONMENT, value: production}
- {name: PUBLIC_HOST, value: {{ .root.Values.host | quote }}}
{{- if .hasKeys }}
- {name: HOOKS_SECRET_KEYS_FILE, value: /run/secrets/hooks/keys/keys}
{{- end }}
{{- with .settings.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The labels and annotations of a pod. `adminPort` is optional. */}}
{{- define "hooks.podMetadata" -}}
{{- $labels := set (include "hooks.selector" . | fromYaml) "app.kubernetes.io/instance" .root.Release.Name -}}
labels:
  {{- merge $labels (.root.Values.podLabels | default dict) | toYaml | nindent 2 }}
{{- $annotations := deepCopy (.root.Values.podAnnotations | default dict) }}
{{- with .adminPort }}
  {{- $annotations = merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" (toString .)) }}
{{- end }}
{{- with $annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The name of the pods' service account, or nothing for the namespace's default. */}}
{{- define "hooks.serviceAccountName" -}}
{{- $account := .Values.serviceAccount -}}
{{- if $account.name -}}
  {{- $account.name -}}
{{- else if $account.create -}}
  {{- include "hooks.fullname" . -}}
{{- end -}}
{{- end }}

{{/* The security context of a pod. `userId` is optional, and takes the place of the images' user. */}}
{{- define "hooks.securityContext" -}}
{{- $imageUser := 10001 -}}
{{- $ids := dict "runAsUser" $imageUser "runAsGroup" $imageUser "fsGroup" $imageUser -}}
{{- $context := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") -}}

{{- range $key, $value := .root.Values.securityContext -}}
  {{- if and $.userId (hasKey $ids $key) (eq (int $value) $imageUser) -}}
    {{- $context = set $context $key $.userId -}}
  {{- else if not (has $value (list nil "")) -}}
    {{- $context = set $context $key $value -}}
  {{- end -}}
{{- end -}}
{{- toYaml $context -}}
{{- end }}

{{/* What every pod has, except its container. */}}
{{- define "hooks.pod" -}}
{{- $values := .root.Values -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- include "hooks.securityContext" . | nindent 2 }}
{{- with include "hooks.serviceAccountName" .root }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
{{- with get $values $key }}
{{ $key }}:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
volumes:
  - name: config
    configMap: {name: {{ include "hooks.configName" .root }}}
  - name: database
    secret:
      secretName: {{ $values.existingSecret | quote }}
      items:
        {{- range .secrets }}
        - {key: {{ . }}, path: {{ . }}}
        {{- end }}
  {{- if .hasKeys }}
  - name: keys
    secret:
      secretName: {{ $values.existingSecret | quote }}
      items: [{key: keys, path: keys}]
  {{- end }}
  {{- if $values.database.caSecret.name }}
  - name: authority
    secret:
      secretName: {{ $values.database.caSecret.name | quote }}
      items: [{key: {{ $values.database.caSecret.key | quote }}, path: ca.crt}]
  {{- end }}
  {{- if and (eq .name "ingest") $values.providerSecret }}
  - name: providers
    secret: {secretName: {{ $values.providerSecret | quote }}}
  {{- end }}
  {{- with .settings.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* What every container has, except its name and variables. */}}
{{- define "hooks.container" -}}
{{- $values := .root.Values -}}
image: "{{ $values.image.repository }}-{{ .image }}:{{ $values.image.tag | default .root.Chart.AppVersion }}"
imagePullPolicy: {{ $values.image.pullPolicy }}
resources:
  {{- toYaml .settings.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: config, mountPath: /etc/hooks, readOnly: true}
  - {name: database, mountPath: /run/secrets/hooks/database, readOnly: true}
  {{- if .hasKeys }}
  - {name: keys, mountPath: /run/secrets/hooks/keys, readOnly: true}
  {{- end }}
  {{- if $values.database.caSecret.name }}
  - {name: authority, mountPath: /run/secrets/hooks/authority, readOnly: true}
  {{- end }}
  {{- if and (eq .name "ingest") $values.providerSecret }}
  - {name: providers, mountPath: /run/secrets/hooks/providers, readOnly: true}
  {{- end }}
  {{- with .settings.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
