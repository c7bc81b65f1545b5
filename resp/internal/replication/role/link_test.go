package role

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/sentinel"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// member is n2 at b:2. It begins as a follower that is in sync with n1 at a:1.
type member struct {
	node
	info    info.Node
	heard   bool
	ago     time.Duration
	sync    loading.Sync
	imports *info.Import
}

func newMember() *member {
	return &member{
		node: node{leader: "a:1", replicas: []Replica{{ID: "n1", RespAddr: "a:1", Voter: true, Online: true, Applied: 100}}},
		info: info.Node{
			ID: "n2", RespAddr: "b:2", State: "follower", LeaderID: "n1", AppliedIndex: 90, FirstIndex: 11, Voters: 2,
		},
		heard: true,
	}
}

func (m *member) NodeInfo() info.Node           { return m.info }
func (m *member) LinkUp() (bool, time.Duration) { return m.heard, m.ago }
func (m *member) SyncState() loading.Sync       { return m.sync }

func (m *member) ImportInfo() (info.Import, bool) {
	if m.imports == nil {
		return info.Import{}, false
	}
	return *m.imports, true
}

func (m *member) start() {
	m.loading = true
	m.sync = loading.Sync{Behind: true, Never: true}
}

func (m *member) loseLeader() {
	m.heard, m.ago = false, 7*time.Second
	m.leader, m.info.LeaderID = "", ""
}

func (m *member) receive(bytes int64) {
	m.sync.Behind = true
	m.sync.Bytes, m.sync.TotalBytes = bytes, 200
	m.sync.Idle, m.ago = time.Second, 5*time.Second
}

func (m *member) lead() {
	m.leading, m.leader = true, "b:2"
	m.info.State, m.info.LeaderID = "leader", "n2"
}

func (m *member) importing(im info.Import) {
	m.lead()
	im.Host, im.Port = "redis", 9
	m.imports = &im
}

// replicationFields returns the values of those fields of INFO replication whose names have one of the prefixes.
func replicationFields(r info.Role, cfg *config.Config, prefixes ...string) string {
	var text info.Text
	text.Replication(r, "no-failover", cfg)
	var found []string
	for line := range strings.SplitSeq(text.String(), "\r\n") {
		for _, prefix := range prefixes {
			if strings.HasPrefix(line, prefix) {
				found = append(found, strings.TrimPrefix(line, "master_"))
			}
		}
	}
	return strings.Join(found, " ")
}

// roleWords returns the strings and numbers of the reply to ROLE.
func roleWords(r info.Role) string {
	w := wire.NewWriter()
	r.WriteReply(w)
	var words []string
	for line := range strings.FieldsSeq(string(w.Bytes())) {
		if line[0] != '*' && line[0] != '$' {
			words = append(words, strings.TrimPrefix(line, ":"))
		}
	}
	return strings.Join(words, " ")
}

// The fields and their order are those of a Redis 8.8 replica that has never reached its master, is in its first or a
// later full sync, is in sync, or has lost its master.
func TestLinkInEveryState(t *testing.T) {
	const (
		up        = "link_status:up last_io_seconds_ago:0 sync_in_progress:0"
		down      = "link_status:down last_io_seconds_ago:-1 sync_in_progress:0 link_down_since_seconds:"
		syncing   = "link_status:down last_io_seconds_ago:-1 sync_in_progress:1 "
		fromLog   = syncing + "sync_total_bytes:0 sync_read_bytes:0 sync_left_bytes:0 sync_perc:0.00 sync_last_io_seconds_ago:0 link_down_since_seconds:"
		receiving = syncing + "sync_total_bytes:200 sync_read_bytes:50 sync_left_bytes:150 sync_perc:25.00 sync_last_io_seconds_ago:1 link_down_since_seconds:"
		received  = syncing + "sync_total_bytes:200 sync_read_bytes:200 sync_left_bytes:0 sync_perc:100.00 sync_last_io_seconds_ago:1 link_down_since_seconds:"
	)
	joining := func(m *member) {
		m.start()
		m.loseLeader()
		m.replicas = nil
		m.info.State, m.info.AppliedIndex = info.StateJoining, 0
	}
	for name, c := range map[string]struct {
		enter      func(m *member)
		link, role string
	}{
		"no cluster": {joining, down + "-1", "slave 0 connect -1"},
		"joining by a snapshot": {func(m *member) {
			joining(m)
			m.receive(50)
			m.info.LeaderID = "n1"
		}, receiving + "-1", "slave 0 sync -1"},
		"replaying without a leader": {func(m *member) { m.start(); m.loseLeader() }, down + "-1", "slave a 1 connect -1"},
		"catching up from the log":   {(*member).start, fromLog + "-1", "slave a 1 sync -1"},
		"receiving after a start":    {func(m *member) { m.start(); m.receive(50) }, receiving + "-1", "slave a 1 sync -1"},
		"receiving before any entry is applied": {func(m *member) {
			m.start()
			m.receive(50)
			m.leader, m.replicas, m.sync.Sender = "", nil, "a:1"
		}, receiving + "-1", "slave a 1 sync -1"},
		"receiving later": {func(m *member) { m.receive(50) }, receiving + "5", "slave a 1 sync -1"},
		"loading":         {func(m *member) { m.receive(200); m.loading = true }, received + "5", "slave a 1 sync -1"},
		"applying what followed the snapshot": {func(m *member) {
			m.receive(200)
			m.ago, m.sync.OutFor = time.Second, 20*time.Second
		}, received + "20", "slave a 1 sync -1"},
		"the sender has died": {func(m *member) { m.receive(50); m.loseLeader() }, down + "7", "slave a 1 connect -1"},
		"loading a restore":   {func(m *member) { m.loading = true }, fromLog + "0", "slave a 1 sync -1"},
		"lagging":             {func(m *member) { m.info.CommitIndex = 9000 }, up, "slave a 1 connected 90"},
		"before its vote":     {func(m *member) { m.sync.AwaitsVote = true }, fromLog + "0", "slave a 1 sync -1"},
		"standby":             {func(m *member) { m.info.NonVoters = 1 }, up, "slave a 1 connected 90"},
		"cut off":             {(*member).loseLeader, down + "7", "slave a 1 connect -1"},
		"removed":             {func(m *member) { m.info.State = info.StateRemoved }, down + "0", "slave a 1 connect -1"},
		"parked or stuck": {
			func(m *member) { m.sync = loading.Sync{Halted: true, OutFor: 6 * time.Second} }, down + "6", "slave a 1 connect -1",
		},
		"elected": {func(m *member) { m.leader, m.info.LeaderID = "b:2", "n2" }, down + "0", "slave a 1 connect -1"},
		"an import has not reached its source": {
			func(m *member) { m.importing(info.Import{LastContact: -1}) }, down + "-1", "slave redis 9 connect -1",
		},
		"an import copies": {func(m *member) {
			m.importing(info.Import{LinkUp: true, LastContact: time.Second, Bytes: 50, Total: 200})
		}, receiving + "-1", "slave redis 9 sync -1"},
		"an import follows": {func(m *member) {
			m.importing(info.Import{LinkUp: true, Synced: true, Applied: 4000})
		}, up, "slave redis 9 connected 4000"},
		"an import has lost its source": {func(m *member) {
			m.importing(info.Import{Synced: true, LastContact: 3 * time.Second})
		}, down + "3", "slave redis 9 connect -1"},
	} {
		m, cfg := newMember(), config.New()
		v := NewView(m, cfg, time.Now)
		v.Topology() // The server does this twice a second.
		c.enter(m)
		if got := replicationFields(v.Role(), cfg, "master_link", "master_last", "master_sync"); got != c.link {
			t.Errorf("%s: INFO says\n%s\nwant\n%s", name, got, c.link)
		}
		if got := roleWords(v.Role()); got != c.role {
			t.Errorf("%s: ROLE says %q, want %q", name, got, c.role)
		}
	}
}

func TestWitnessTellsOfItsLink(t *testing.T) {
	m, cfg := newMember(), config.New()
	v := NewView(m, cfg, time.Now)
	v.Witness = true
	for _, want := range []string{"role:witness link_status:up", "role:witness link_status:down"} {
		if got := replicationFields(v.Role(), cfg, "role", "master_link_status"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
		m.start()
	}
}

func TestLeaderTellsOfItsFollowers(t *testing.T) {
	for name, c := range map[string]struct {
		applied              uint64
		line, role, sentinel string
	}{
		"catching up from the log": {10, "state=online,offset=10", "master 90 a 1 10", "ok"},
		"getting a snapshot":       {9, "state=send_bulk,offset=9", "master 90", "err"},
	} {
		m, cfg := newMember(), config.New()
		m.lead()
		m.replicas[0].Applied = c.applied
		v := NewView(m, cfg, time.Now)
		if got := replicationFields(v.Role(), cfg, "slave0"); got != "slave0:ip=a,port=1,"+c.line+",lag=0" {
			t.Errorf("%s: %s", name, got)
		}
		if got := roleWords(v.Role()); got != c.role {
			t.Errorf("%s: ROLE says %q, want %q", name, got, c.role)
		}
		if got := linkForSentinel(v); got != c.sentinel {
			t.Errorf("%s: SENTINEL REPLICAS says %q, want %q", name, got, c.sentinel)
		}
	}
}

func TestFollowerTellsSentinelClientsOfItsLink(t *testing.T) {
	m := newMember()
	v := NewView(m, config.New(), time.Now)
	for _, want := range []string{"ok", "err"} {
		if got := linkForSentinel(v); got != want {
			t.Errorf("%q, want %q", got, want)
		}
		m.receive(50)
	}
}

// linkForSentinel returns master-link-status of the only replica.
func linkForSentinel(v *View) string {
	t := v.Topology()
	for _, field := range (sentinel.Config{}).DescribeReplica(t, t.Replicas()[0]) {
		if field[0] == "master-link-status" {
			return field[1]
		}
	}
	return ""
}
