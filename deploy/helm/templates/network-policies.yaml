{{- /* Blocks all traffic except what is listed here. Policies do not affect the kubelet's probes. */}}
{{- define "hooks.internet" -}}
ipBlock:
  cidr: 0.0.0.0/0
  except: [10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 168.63.129.16/32, 169.254.0.0/16, 172.16.0.0/12, 192.0.0.0/24, 192.168.0.0/16]
{{- end }}

{{- $policy := .Values.networkPolicy }}
{{- $name := include "hooks.fullname" . }}
{{- if $policy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-default
  {{- include "hooks.commonMetadata" . | nindent 2 }}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: {{ quote $name }}}}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ $policy.monitoringNamespace | quote }}}}
      ports: [{port: admin}]
  egress:
    {{- /* A policy sees the port behind a Service, which is 5353 for OpenShift's resolvers. */}}
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}, {port: 5353, protocol: UDP}, {port: 5353, protocol: TCP}]
      {{- with $policy.resolvers }}
      to:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports: [{port: {{ .Values.database.port }}}]
      {{- with $policy.databases }}
      to:
        {{- toYaml . | nindent 8 }}
      {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-public
  {{- include "hooks.commonMetadata" . | nindent 2 }}
spec:
  podSelector:
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [{{ quote $name }}]}
      - {key: app.kubernetes.io/component, operator: In, values: [ingest, subscribe, inspector]}
  policyTypes: [Ingress]
  ingress:
    {{- /* An empty list of peers would admit everybody. */}}
    {{- if not (or $policy.ingressControllerNamespace $policy.proxies) }}
      {{- fail "no webhook could reach hooks: set networkPolicy.ingressControllerNamespace or networkPolicy.proxies" }}
    {{- end }}
    - from:
        {{- with $policy.ingressControllerNamespace }}
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ quote . }}}}
        {{- end }}
        {{- with $policy.proxies }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports: [{port: http}]
{{- /*
Ingest fetches the keys that some providers publish, and `recover` needs their APIs. The inspector needs the identity
provider for single sign-on, and the URL of its heartbeat.
*/}}
{{- range list "ingest" "inspector" }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "hooks.metadata" (dict "root" $ "name" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "hooks.selector" (dict "root" $ "name" .) | nindent 6 }}
  policyTypes: [Egress]
  egress:
    - to:
        - {{ include "hooks.internet" . | indent 10 | trim }}
      ports: [{port: 443}]
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "hooks.metadata" (dict "root" $ "name" "push-worker") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "hooks.selector" (dict "root" $ "name" "push-worker") | nindent 6 }}
  policyTypes: [Egress]
  egress:
    - to:
        - {{ include "hooks.internet" . | indent 10 | trim }}
    {{- /* An empty list of peers would allow everybody. */}}
    {{- with $policy.receivers }}
    - to:
        {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
