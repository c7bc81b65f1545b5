// Package generation tells a recovered cluster from the one that it replaces (docs/adr/0023).
//
// A cluster that has lost its majority for good is recovered from one survivor under a new ID, made of the original ID,
// the generation and a unique number: "8b71156a46303fa1c5a30c0c291bf935.2.1766000000123". Every handshake carries the
// ID, so two generations never share a vote or an entry.
//
// A node that meets a later generation of its cluster ends in one of two states, and saves which:
//
//   - Superseded, if its own cluster has no quorum, or if an operator has abandoned that cluster. It stops, and can
//     only rejoin.
//   - In conflict, if its own cluster has a quorum. Then the recovery may have been a mistake, which must not stop a
//     working cluster. It goes on serving, and reports the other cluster until an operator has stopped one of them.
//
// For example, n1 is recovered after n2 and n3 have burnt. If n2's disk is found and started, n2 meets n1, finds no
// quorum within some seconds, and stops. If n1 was only cut off, n2 and n3 have a leader when they meet it, and go on.
package generation

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// generation is a parsed cluster ID.
type generation struct {
	origin string
	number int // 1 if the cluster was never recovered
}

func generationOf(clusterID string) generation {
	parts := strings.Split(clusterID, ".")
	if len(parts) == 3 {
		number, err1 := strconv.Atoi(parts[1])
		_, err2 := strconv.ParseInt(parts[2], 10, 64)
		if err1 == nil && err2 == nil && number > 1 {
			return generation{parts[0], number}
		}
	}
	return generation{origin: clusterID, number: 1}
}

// Next returns the ID for a recovered cluster. The random number keeps simultaneous recoveries from different
// survivors from sharing an ID. Older builds compare the last part with the newest timestamp in their log, so it has to
// be a time later than last, the survivor's newest timestamp.
func Next(clusterID string, now time.Time, last int64, random uint64) string {
	g := generationOf(clusterID)
	return fmt.Sprintf("%s.%d.%d", g.origin, g.number+1, max(now.UnixMilli(), last+1)+int64(random%generationJitter))
}

// generationJitter is the range of the random offset in milliseconds, about a quarter of an hour.
const generationJitter = 1 << 20

// Supersedes reports whether id is a later generation of the cluster other.
func Supersedes(id, other string) bool {
	g, o := generationOf(id), generationOf(other)
	return other != "" && g.origin == o.origin && g.number > o.number
}

// RecoveryEntries returns the entries to append to a survivor's log after its cluster has permanently lost its quorum:
// the new cluster ID, and a configuration of the survivor alone. last is the log's last index, and term must be unused.
//
// As with raft.RecoverCluster, all earlier entries commit once the survivor leads, acknowledged or not. But no snapshot
// has to be written, and the log keeps a record of the recovery.
func RecoveryEntries(last, term uint64, stamp int64, clusterID string, survivor raft.Server) ([]*raft.Log, error) {
	return SiteRecoveryEntries(last, term, stamp, clusterID, survivor.ID, []raft.Server{survivor}, nil)
}

// SiteRecoveryEntries is RecoveryEntries for a cluster that keeps its servers. All but the survivor become non-voters,
// and all but voters become standbys.
func SiteRecoveryEntries(
	last, term uint64, stamp int64, clusterID string, survivor raft.ServerID, servers []raft.Server, voters []string,
) ([]*raft.Log, error) {
	r := fsm.Recovery{ClusterID: clusterID, Incarnation: slots.NewIncarnation(generationOf(clusterID).number, stamp)}
	if len(voters) > 0 {
		r.Voters = &voters
	}
	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	var alone raft.Configuration
	for _, s := range servers {
		s.Suffrage = raft.Nonvoter
		if serverid.Name(s.ID) == serverid.Name(survivor) { // A survivor that was still joining replaces its former self.
			s.ID, s.Suffrage = survivor, raft.Voter
		}
		alone.Servers = append(alone.Servers, s)
	}
	return []*raft.Log{
		{Index: last + 1, Term: term, Type: raft.LogCommand,
			Data: append(fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryRecover, Time: stamp}), body...)},
		{Index: last + 2, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(alone)},
	}, nil
}
