// Package members groups the parts that decide who belongs to the cluster: which nodes, builds, data directories and
// processes count, and where they are.
package members
