// Package walker finds the servers that hold the keys of a running Redis, Valkey or Redoubt, and checks that reading
// them sees all keys. It only reads, and does without INFO, CLUSTER NODES and SELECT if the user is not allowed them.
//
// Open takes any address of a source. Its masters are then:
//
//   - for a cluster, the owners of its slots;
//   - for Sentinels, the one master that they monitor;
//   - for a follower of Redoubt, its leader;
//   - for any other server, also a replica, and with Options.AsNamed, that server.
//
// A reader opens the source, and goes through its masters:
//
//	s, err := walker.Open(ctx, addrs, walker.Options{Options: login, Warn: warn})
//	defer s.Disconnect()
//	for _, m := range s.Masters {
//		c, err := s.Conn(ctx, m.Addr)
//		err = c.CheckServing() // ErrLoading passes by itself. ErrNoMaster means that the keys may be outdated.
//		dbs, err := c.Databases()
//		err = c.Scan(ctx, db, "", use)
//	}
//	err = s.CheckSettled(ctx) // After ErrUnsettled the scans may have missed keys.
//
// A reader with a scan of its own calls Conn.CheckScan after it. After a failure that may pass, it calls Disconnect and
// Discover, and begins again, because a cursor is valid on one server only. Packages errcode and retry
// understand its errors.
//
// A URL is taken apart by clusterclient.ParseEndpoint. IsOwnKey recognizes what an import keeps in the cluster.
package walker

// ImportKey is in database 0 of a cluster while "redoubt import" relays data to it.
const ImportKey = "redoubt:import:live"

// IsOwnKey reports whether a key belongs to a tool of Redoubt, and not to the data.
func IsOwnKey(db int, key string) bool { return db == 0 && key == ImportKey }
