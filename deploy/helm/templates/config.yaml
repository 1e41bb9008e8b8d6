{{- /* An upgrade that forgets the file would silently remove its sources, whose webhooks would then get 404. */}}
{{- if and .Release.IsUpgrade (not .Values.config) }}
  {{- range (lookup "v1" "ConfigMap" .Release.Namespace "").items }}
    {{- if eq (dig "metadata" "annotations" "hooks/own-config-of" "" .) $.Release.Name }}
      {{- fail "this release has its own hooks.yaml, so add `--set-file config=hooks.yaml`. To return to the chart's file, pass that one" }}
    {{- end }}
  {{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "hooks.configName" . }}
  {{- include "hooks.commonMetadata" . | nindent 2 }}
  {{- if .Values.config }}
  annotations:
    hooks/own-config-of: {{ .Release.Name | quote }}
  {{- end }}
data:
  {{- dict "hooks.yaml" (include "hooks.config" .) | toYaml | nindent 2 }}
