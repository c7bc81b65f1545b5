package life

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

func TestRememberAtAStart(t *testing.T) {
	members, earlier := []Digest{7}, []Digest{8}
	for name, c := range map[string]struct {
		change func(*Facts)
		shuns  []Digest
	}{
		"a clone":                    {func(*Facts) {}, members},
		"only its machine differs":   {func(f *Facts) { f.Memory.Address = Address{usual.Peer, usual.Client, "other"} }, members},
		"its join is as before":      {func(f *Facts) { f.Memory.Join = 2 }, earlier},
		"its last join is unknown":   {func(f *Facts) { f.Memory.Join = 0 }, earlier},
		"only its ports differ":      {func(f *Facts) { f.Memory.Address = Address{Peer: "usual:3", Client: "usual:4"} }, earlier},
		"its ports have no host":     {func(f *Facts) { f.Memory.Address, f.Settings.Address = Address{Peer: ":3"}, Address{Peer: ":1"} }, earlier},
		"it has not moved":           {func(f *Facts) { f.Memory.Address = usual }, earlier},
		"its last place is unknown":  {func(f *Facts) { f.Memory.Address, f.Settings.Address.Machine = Address{}, "this" }, earlier},
		"its join names a member":    {func(f *Facts) { f.Settings.JoinNamesMember = true }, nil},
		"its join names only itself": {func(f *Facts) { f.Settings.NamesOthers, f.Settings.NamesOnlyItself = false, true }, members},
		"its join is deleted":        {func(f *Facts) { f.Settings.NamesOthers = false }, nil},
	} {
		f := Facts{
			Stage: Starting, Settings: Settings{NamesOthers: true, JoinDigest: 2, Address: usual},
			Directory: Directory{MemberAddrs: members}, Memory: Memory{Address: elsewhere, Join: 1, Shunned: earlier},
		}
		c.change(&f)
		if m := Remember(&f, Verdict{}); !reflect.DeepEqual(m.Shunned, c.shuns) || m.Join != 2 {
			t.Errorf("%s: %+v", name, m)
		}
	}
}

func TestARecoveryEndsWhatHeldForTheCluster(t *testing.T) {
	before := Memory{Address: usual, ClusterID: "ours", Removed: true, Original: "a", OutgrownAt: "b"}
	for id, want := range map[string]Memory{"ours": before, "recovered": {Address: usual}} {
		f := Facts{Stage: Starting, Directory: Directory{ClusterID: id}, Memory: before}
		want.KeepsKnown = true
		if got := Remember(&f, Verdict{}); !reflect.DeepEqual(got, want) {
			t.Errorf("in cluster %s the node remembers %+v", id, got)
		}
	}
}

func TestRememberWhileRunning(t *testing.T) {
	sole, held, shunned := Raft{Members: 1, Sole: true}, Verdict{Holds: true}, []Digest{7}
	heard := Others{Asked: true, Twin: "twin", OutgrownAt: "later", DeniedBy: "denier", LevelMax: 16}
	silent, evidence := Others{Asked: true, Silent: []string{"first"}}, Memory{Original: "first", OutgrownAt: "first"}
	for name, c := range map[string]struct {
		raft         Raft
		others       Others
		verdict      Verdict
		before, want Memory
	}{
		"a sole voter is released": {raft: sole, want: Memory{Address: usual}},
		"it is held":               {raft: sole, others: heard, verdict: held},
		"it is a clone":            {raft: sole, others: heard, verdict: Verdict{State: Clone, Holds: true}, want: Memory{Original: "twin"}},
		"it stays one":             {sole, heard, Verdict{State: Clone, Holds: true}, evidence, evidence},
		"it is contested":          {raft: sole, verdict: Verdict{State: Contested, Holds: true}, want: Memory{Contested: true}},
		"it asks again":            {raft: sole, verdict: held, before: Memory{Contested: true}, want: Memory{Contested: true}},
		"it has won":               {raft: sole, before: Memory{Contested: true}, want: Memory{Address: usual}},
		"it is outgrown":           {raft: sole, others: heard, verdict: Verdict{State: Outgrown, Holds: true}, want: Memory{OutgrownAt: "later"}},
		"it stays so":              {sole, heard, Verdict{State: Outgrown, Holds: true}, evidence, evidence},
		"it has caught up":         {raft: Raft{Members: 3}, before: evidence},
		"a member has a leader":    {raft: Raft{Members: 3, Led: true}, before: Memory{Removed: true}, want: Memory{Address: usual}},
		"it is loading":            {raft: Raft{Members: 3, Led: true, Loading: true}},
		"it is removed":            {raft: Raft{Members: 3, Led: true, Removed: true}, want: Memory{Removed: true}},
		"it was removed":           {raft: Raft{Members: 3}, before: Memory{Removed: true}, want: Memory{Removed: true}},
		"it keeps shunning":        {before: Memory{Shunned: shunned}, want: Memory{Shunned: shunned}},
		"all members have moved":   {before: Memory{Shunned: []Digest{8}}, want: Memory{Left: []Digest{8}}},
		"it replays the log":       {raft: Raft{Loading: true}, before: Memory{Shunned: []Digest{8}}, want: Memory{Shunned: []Digest{8}}},
		"its peers reach a member": {others: Others{ReachesShunned: true}, before: Memory{Shunned: shunned}},
		"its login is refused":     {others: heard, verdict: Verdict{State: Denied}, want: Memory{DeniedBy: "denier"}},
		"it has not asked since":   {before: Memory{DeniedBy: "first"}, want: Memory{DeniedBy: "first"}},
		"that node is silent now":  {Raft{}, silent, Verdict{State: Denied}, Memory{DeniedBy: "first"}, Memory{DeniedBy: "first"}},
		"that node answers":        {others: Others{Asked: true}, before: Memory{DeniedBy: "first"}},
		"it has begun anyway":      {raft: Raft{Members: 1}, others: silent, before: Memory{DeniedBy: "first"}},
		"it begins a cluster":      {others: heard, verdict: Verdict{Action: Begin}, want: Memory{LevelMax: 16}},
		"a founder is missing":     {raft: Raft{Members: 2}, before: Memory{LevelMax: 16}, want: Memory{LevelMax: 16}},
		"all have joined":          {raft: Raft{Members: 3}, before: Memory{LevelMax: 16}},
	} {
		f := Facts{
			Stage: Running, Settings: Settings{NamesOthers: true, Expect: 3, Address: usual},
			Directory: Directory{ClusterID: "ours", MemberAddrs: shunned}, Raft: c.raft, Others: c.others, Memory: c.before,
		}
		c.want.ClusterID = "ours"
		if got := Remember(&f, c.verdict); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: the node remembers %+v, want %+v", name, got, c.want)
		}
	}
	alone := Facts{Stage: Running, Raft: Raft{Members: 1, Sole: true, Removed: true}, Memory: evidence}
	if got := Remember(&alone, held); !reflect.DeepEqual(got, Memory{}) {
		t.Errorf("a node without join and without a cluster id remembers %+v", got)
	}
}

func TestFormerAddrs(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Facts)
		want   []string
	}{
		"it has not moved":        {func(*Facts) {}, nil},
		"its client port is new":  {func(f *Facts) { f.Settings.Address.Client = "127.0.0.1:6380" }, []string{"127.0.0.1:6379"}},
		"only its machine is new": {func(f *Facts) { f.Settings.Address.Machine = "2001:db8::2" }, []string{"[2001:db8::1]:6379"}},
		"it is unused":            {func(f *Facts) { f.Settings.Address, f.Directory.Contents = usual, Unused }, nil},
		"it is set apart":         {func(f *Facts) { f.Settings.Address, f.Memory.SetApart = usual, true }, nil},
		"it stays among clones":   {func(f *Facts) { f.Settings.Address, f.Memory.Shunned = usual, []Digest{1} }, nil},
	} {
		at := Address{Client: "127.0.0.1:6379", Machine: "2001:db8::1"}
		f := Facts{Settings: Settings{Address: at}, Directory: Directory{Contents: Used}, Memory: Memory{Address: at}}
		c.change(&f)
		if !slices.Equal(f.FormerAddrs(), c.want) {
			t.Errorf("%s: the node asks %q", name, f.FormerAddrs())
		}
	}
}

// The stable store takes values of 4 KiB.
func TestMemoryOfTheLargestClusterCanBeStored(t *testing.T) {
	m := Memory{Address: usual, KeepsKnown: true}
	for i := range Digest(1000) {
		m.know(^i)
	}
	m.Shunned = slices.Repeat([]Digest{^Digest(0)}, 2*64)
	if encoded, _ := json.Marshal(m); len(encoded) > 3<<10 || m.Known[len(m.Known)-1] != ^Digest(999) {
		t.Errorf("%d bytes, with the addresses %v", len(encoded), m.Known)
	}
}
