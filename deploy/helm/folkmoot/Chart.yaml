apiVersion: v2
name: folkmoot
description: A database cluster with Redis Cluster, Cassandra and PostgreSQL doors
type: application
version: 0.7.0
appVersion: 0.7.0
