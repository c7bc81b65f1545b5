// Package clienttest runs unmodified, widely used Redis clients and libraries against a cluster of three nodes. The
// programs in the directories go, node and python use each library as its manual shows, and exit with a nonzero status
// on an unexpected result. The full run validates them against Redis, and takes all clients through the failover
// scenarios. They also serve as the examples of docs/start/OTHER_WAYS.md. The directory frameworks has programs for the
// frameworks that need JSON and search, and glide has Valkey GLIDE with its native library. Only the full run installs
// those two.
package clienttest
