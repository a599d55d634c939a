apiVersion: v2
name: folkmoot
description: A database cluster with Redis Cluster, Cassandra and PostgreSQL doors
type: application
version: 0.6.0
appVersion: 0.6.0
