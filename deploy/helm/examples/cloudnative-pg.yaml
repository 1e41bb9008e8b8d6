# A database for hooks with the operator CloudNativePG, 1.25 or later. WE HAVE NOT RUN THIS EXAMPLE.
# docs/operate/kubernetes.md has the values for the chart. Add backups before you rely on it.
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: hooks-db
spec:
  instances: 3
  storage:
    size: 50Gi
  postgresql:
    # Ingest responds only once a standby has the webhook too, so that a failover loses none.
    synchronous:
      method: any
      number: 1
      dataDurability: required
  bootstrap:
    initdb:
      database: hooks
      owner: hooks
      encoding: UTF8
      # The migration creates a role for each service, which the operator's default user may not do. Don't declare the
      # user under `managed.roles` instead, because the operator would revoke its membership in those roles.
      postInitApplicationSQL:
        - alter role hooks createrole
