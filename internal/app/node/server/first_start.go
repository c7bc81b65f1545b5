package server

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// applyFirstStartDefaults handles a start without node-id: it takes the id from the data directory or generates one. If
// no cluster is configured either, it turns on bootstrap, so that a bare "redoubt server" serves as Redis would. It
// does that only on a loopback peer port. A node that other machines can reach may belong to a cluster, and would take
// writes that this cluster never sees. Package join still has the last word.
func applyFirstStartDefaults(cfg *config.Config) error {
	if cfg.String("node-id") != "" {
		return nil
	}
	id, err := join.StoredIdentity(cfg.String("dir"))
	if err != nil {
		return err
	}
	if err := deriveNodeID(cfg); err != nil {
		return err
	}
	if id.ClusterID == "" {
		return chooseCluster(cfg)
	}
	return cfg.Validate()
}

// chooseCluster is the part of applyFirstStartDefaults for a node that is in no cluster.
func chooseCluster(cfg *config.Config) error {
	if !hasClusterSettings(cfg) {
		if !isLoopbackOnly(cfg) {
			return fmt.Errorf("other machines can reach this node at raft-addr %s, so specify whether it creates a cluster or joins one: "+
				"--bootstrap for the first node, --join HOST:PORT with the client address of a member for all others, "+
				"or --node-id NAME to wait for \"redoubt cluster join\"", cfg.String("raft-addr"))
		}
		if err := cfg.Derive("bootstrap", "yes"); err != nil {
			return err
		}
	}
	return cfg.Validate()
}

// deriveNodeID takes the id from the data directory, or makes a new one.
func deriveNodeID(cfg *config.Config) error {
	stored, err := join.StoredNodeID(cfg.String("dir"))
	if err != nil {
		return err
	}
	return cfg.Derive("node-id", cmp.Or(stored, cfg.OwnName(), "node-"+strings.ToLower(rand.Text()[:randomIDLength])))
}

// bootstrapsIfEmpty reports whether a start without data would begin a cluster, be it only by applyFirstStartDefaults.
func bootstrapsIfEmpty(cfg *config.Config) bool {
	startsOnLoopback := isLoopbackOnly(cfg) || !cfg.Given("raft-addr") && !cfg.Given("raft-advertise")
	s := lifeSettings(cfg)
	s.Bootstrap = s.Bootstrap || !cfg.Given("node-id") && !hasClusterSettings(cfg) && startsOnLoopback
	// With bootstrap-expect, join names all founders. So the only address of the only founder is its own.
	addrs := cfg.JoinAddrs()
	s.HasAddrs = len(addrs) > 0
	s.NamesOthers = len(addrs) > 1 || s.HasAddrs && s.Expect != 1
	return life.BeginsIfEmpty(s)
}

// randomIDLength is the number of random characters in a generated node id.
const randomIDLength = 6

// hasClusterSettings reports whether the settings say which cluster the node is to be in.
func hasClusterSettings(cfg *config.Config) bool {
	return cfg.Bool("bootstrap") || len(cfg.JoinAddrs()) > 0 || cfg.Int("bootstrap-expect") > 0 || cfg.Bool("witness") || cfg.Bool("rejoin")
}

// isLoopbackOnly reports whether the peer port is unreachable from other machines.
func isLoopbackOnly(cfg *config.Config) bool {
	host, _, _ := net.SplitHostPort(cfg.String("raft-addr"))
	ip := net.ParseIP(host)
	return cfg.String("raft-advertise") == "" && (host == "localhost" || ip != nil && ip.IsLoopback())
}
