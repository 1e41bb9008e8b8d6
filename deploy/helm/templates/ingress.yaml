{{- if .Values.ingress.enabled -}}
{{- $name := include "hooks.fullname" . -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ quote $name }}
  {{- include "hooks.commonMetadata" . | nindent 2 }}
  {{- with .Values.ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  tls:
    - hosts: [{{ .Values.host | quote }}]
      {{- with .Values.ingress.tlsSecretName }}
      secretName: {{ . | quote }}
      {{- end }}
  rules:
    - host: {{ .Values.host | quote }}
      http:
        paths:
          - {path: /ingest, pathType: Prefix, backend: {service: {name: {{ $name }}-ingest, port: {name: http}}}}
          - {path: /publish, pathType: Prefix, backend: {service: {name: {{ $name }}-ingest, port: {name: http}}}}
          - {path: /subscribe, pathType: Prefix, backend: {service: {name: {{ $name }}-subscribe, port: {name: http}}}}
          - {path: /, pathType: Prefix, backend: {service: {name: {{ $name }}-inspector, port: {name: http}}}}
{{- end }}
