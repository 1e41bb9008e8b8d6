# One public host. The proxy does not buffer streams and does not limit webhooks; the sources have their own limits.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: hooks
  annotations:
    nginx.ingress.kubernetes.io/proxy-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
    # Must be longer than the keepalive interval of streams (15 s).
    nginx.ingress.kubernetes.io/proxy-read-timeout: "60"
    # The proxy must not resend webhooks. Providers retry by themselves, with the same id.
    nginx.ingress.kubernetes.io/proxy-next-upstream: "off"
spec:
  ingressClassName: nginx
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
