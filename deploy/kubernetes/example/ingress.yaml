# One public host, through Traefik. By default, it neither buffers streams nor limits or retries webhooks. For another
# controller, see the requirements in shared/docs/guides/reverse-proxy.md, and change the namespace in base/network.yaml.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: hooks
  annotations:
    # HTTPS only. `websecure` is the name in Traefik's Helm chart.
    traefik.ingress.kubernetes.io/router.entrypoints: websecure
    traefik.ingress.kubernetes.io/router.tls: "true"
spec:
  ingressClassName: traefik
  tls:
    - {hosts: [hooks.example.com], secretName: hooks-tls}
  rules:
    - host: hooks.example.com
      http:
        paths:
          - {path: /ingest, pathType: Prefix, backend: {service: {name: hooks-ingest, port: {name: http}}}}
          - {path: /publish, pathType: Prefix, backend: {service: {name: hooks-ingest, port: {name: http}}}}
          - {path: /subscribe, pathType: Prefix, backend: {service: {name: hooks-subscribe, port: {name: http}}}}
          - {path: /, pathType: Prefix, backend: {service: {name: hooks-inspector, port: {name: http}}}}
