// Package members tests how nodes form a cluster and keep it going: bootstrapping, identities, failovers, catching up
// from snapshots, joining and leaving, sites, a lost majority and upgrades.
package members
