apiVersion: v2
name: hooks
description: A webhook relay that stores every webhook in PostgreSQL before it responds
type: application
version: 2.1.0
appVersion: 2.1.0
kubeVersion: ">= 1.25.0-0"
