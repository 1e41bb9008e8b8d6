{{- /* The four services. Each has a Deployment and a disruption budget, and the public ones have a Service. */}}
{{- $services := list
  (dict "name" "ingest" "settings" .Values.ingest "port" 8080 "adminPort" 9080 "hasKeys" true "isPublic" true)
  (dict "name" "subscribe" "settings" .Values.subscribe "port" 8081 "adminPort" 9081 "hasKeys" false "isPublic" true)
  (dict "name" "inspector" "settings" .Values.inspector "port" 8082 "adminPort" 9082 "hasKeys" true "isPublic" true)
  (dict "name" "push-worker" "settings" .Values.pushWorker "port" 8083 "adminPort" 9083 "hasKeys" true "isPublic" false)
}}
{{- $usualPause := 5 }}
{{- $pause := .Values.preStopSeconds | int }}
{{- range $services }}
{{- $service := merge (dict "image" .name "secrets" (list (.name | replace "-" "_"))) . }}
{{- $service = set $service "root" $ }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "hooks.metadata" $service | nindent 2 }}
spec:
  {{- if not (dig "autoscaling" "enabled" false .settings) }}
  replicas: {{ .settings.replicaCount }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "hooks.selector" $service | nindent 6 }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  template:
    metadata:
      {{- include "hooks.podMetadata" $service | nindent 6 }}
    spec:
      {{- include "hooks.pod" $service | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .settings.terminationGracePeriodSeconds (sub $pause $usualPause) }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "hooks.selector" $service | nindent 14 }}
      containers:
        - name: {{ .name }}
          {{- include "hooks.container" $service | nindent 10 }}
          env:
            {{- include "hooks.roleVariable" $service | nindent 12 }}
            {{- include "hooks.variables" $service | nindent 12 }}
          ports:
            - {name: http, containerPort: {{ .port }}}
            - {name: admin, containerPort: {{ .adminPort }}}
          {{- /* These two check only the process, so that a database outage restarts no pods. */}}
          startupProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 2
            failureThreshold: 30
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 5
            timeoutSeconds: 3
            {{- /* A Service without ready pods drops all requests, so ingest couldn't hold the webhooks of a long outage. */}}
            {{- if eq .name "ingest" }}
            failureThreshold: 2147483647
            {{- end }}
          {{- /* Proxies may send requests to a terminating pod for this long. */}}
          lifecycle:
            preStop: {exec: {command: [sleep, {{ quote $pause }}]}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "hooks.metadata" $service | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "hooks.selector" $service | nindent 6 }}
{{- if .isPublic }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "hooks.metadata" $service | nindent 2 }}
spec:
  selector:
    {{- include "hooks.selector" $service | nindent 4 }}
  ports:
    - {name: http, port: 80, targetPort: http}
{{- end }}
{{- end }}
