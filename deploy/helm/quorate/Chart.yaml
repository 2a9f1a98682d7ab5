apiVersion: v2
name: quorate
description: A strongly consistent, Raft-replicated key-value store that speaks etcd's API
type: application
version: 0.17.0
appVersion: 0.17.0
kubeVersion: ">=1.25.0-0"
keywords: [raft, etcd, key-value, consensus]
