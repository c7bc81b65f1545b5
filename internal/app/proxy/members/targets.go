package members

import (
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// targetsTimeout lets the node wait for its leader, and then for members and shards that are down.
const targetsTimeout = 6 * time.Second

// Targets asks the leader, or else the best informed node, for the HTTP ports of the members of all shards.
func (d *Directory) Targets(ctx context.Context) (groups []link.TargetGroup, err error) {
	informant := d.leader.Load()
	if informant == nil {
		d.mu.Lock()
		informant = d.informant(time.Now())
		d.mu.Unlock()
	}
	if informant == nil {
		return nil, errors.New("no node answers the proxy and takes its login")
	}
	side := sideConn{node: informant, ctx: ctx}
	defer side.close()
	if err := side.ask(new(link.Info), "INFO"); err != nil { // This opens the connection, and logs in.
		return nil, err
	}
	side.conn.Timeout = targetsTimeout
	if err := side.decode(&groups, "TARGETS"); isReplyOf(err, "ERR syntax") {
		return nil, errors.New("the leader's release does not list the members for Prometheus; upgrade the nodes")
	} else if err != nil {
		return nil, err
	}
	if len(groups) == 0 {
		return nil, errors.New("the node lists no member: it was removed, or no member has an http-port that others reach")
	}
	return groups, nil
}
