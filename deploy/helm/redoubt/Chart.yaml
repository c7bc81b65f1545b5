apiVersion: v2
name: redoubt
description: A replicated key-value store that any Redis client can use unchanged
type: application
# make rewrite copies both numbers from cmd/redoubt/version.go.
version: 1.3.0
appVersion: 1.3.0
home: https://github.com/redoubtdb/redoubt
# The preStop sleep action needs this version.
kubeVersion: ">=1.30.0-0"
