apiVersion: v2
name: redoubt
description: A replicated key-value store that any Redis client can use unchanged
type: application
version: 0.2.0
appVersion: 0.1.0-dev
home: https://github.com/redoubtdb/redoubt
# The preStop sleep action needs this version.
kubeVersion: ">=1.30.0-0"
