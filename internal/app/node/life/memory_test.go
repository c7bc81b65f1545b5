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
		"they have moved long ago": {before: Memory{Left: []Digest{8}}, want: Memory{Left: []Digest{8}}},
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

func TestRememberedAddressIsAskedAfterAMove(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Facts)
		want   []string
	}{
		"it has not moved":            {func(*Facts) {}, nil},
		"its client port is new":      {func(f *Facts) { f.Settings.Address.Client = "127.0.0.1:6380" }, []string{"127.0.0.1:6379"}},
		"only its machine is new":     {func(f *Facts) { f.Settings.Address.Machine = "2001:db8::2" }, []string{"[2001:db8::1]:6379"}},
		"its last place is unknown":   {func(f *Facts) { f.Memory.Address.Client = "" }, nil},
		"its last machine is unknown": {func(f *Facts) { f.Memory.Address.Machine = "" }, nil},
		"it is unused":                {func(f *Facts) { f.Settings.Address, f.Directory.Contents = usual, Unused }, nil},
		"it is set apart":             {func(f *Facts) { f.Settings.Address, f.Memory.SetApart = usual, true }, nil},
		"it stays among clones":       {func(f *Facts) { f.Settings.Address, f.Memory.Shunned = usual, []Digest{1} }, nil},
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
func TestRememberedAddressesOfTheLargestClusterCanBeStored(t *testing.T) {
	m := Memory{Address: usual, KeepsKnown: true}
	for i := range Digest(1000) {
		m.know(^i)
	}
	m.Shunned = slices.Repeat([]Digest{^Digest(0)}, 2*64)
	if encoded, _ := json.Marshal(m); len(encoded) > 3<<10 || m.Known[len(m.Known)-1] != ^Digest(999) {
		t.Errorf("%d bytes, with the addresses %v", len(encoded), m.Known)
	}
}

func TestRememberThatAMovedNodeWasSetApart(t *testing.T) {
	for name, c := range map[string]struct {
		change          func(*Facts)
		setApart, parts bool
	}{
		"its join is deleted on a new host": {unchanged, true, true},
		"its join is deleted at new ports":  {func(f *Facts) { f.Memory.Address = Address{Client: "usual:4"} }, true, true},
		"its join is deleted where it was":  {func(f *Facts) { f.Memory.Address = usual }, false, false},
		"its join is as before":             {func(f *Facts) { f.Memory.Join = 2 }, false, false},
		"it names strangers on a new host":  {namesOthers, false, true},
		"it names strangers at new ports": {
			func(f *Facts) { namesOthers(f); f.Memory.Address = Address{Client: "usual:4"} }, false, false,
		},
		"it names a member": {func(f *Facts) { namesOthers(f); f.Settings.JoinNamesMember = true }, false, false},
	} {
		f := baseFacts(Starting, Used, Raft{})
		f.Settings.JoinDigest, f.Memory = 2, Memory{Address: elsewhere, Join: 1}
		c.change(&f)
		setApart, parts := Remember(&f, Verdict{}).SetApart, PartsFromOriginals(&f)
		if setApart != c.setApart || parts != c.parts {
			t.Errorf("%s: the node is set apart: %t, and parts from the other shards: %t", name, setApart, parts)
		}
	}
}

// A sole voter does not wait for a silent address that it knows. So one that it learns too early lets an old copy lead,
// and one that it never learns keeps a cluster that has shrunk from starting.
func TestRememberWhereTheClusterHasHadMembers(t *testing.T) {
	const named, booked, answered Digest = 1, 2, 3
	own := DigestOf(usual.Client)
	runs := func(r Raft) func(*Facts) { return func(f *Facts) { f.Stage, f.Raft = Running, r } }
	leadsAlone := runs(Raft{Members: 1, Sole: true, Led: true})
	for name, c := range map[string]struct {
		change func(*Facts)
		want   []Digest
	}{
		"it starts again":                       {unchanged, nil},
		"it has never learned its cluster's id": {func(f *Facts) { f.Memory.ClusterID = "" }, nil},
		"it was recovered":                      {func(f *Facts) { f.Directory.ClusterID = "recovered" }, []Digest{named}},
		"release 1.2.0 has run last":            {func(f *Facts) { f.Memory.KeepsKnown = false }, []Digest{named}},
		"that has left it unused":               {func(f *Facts) { f.Memory.KeepsKnown, f.Directory.Contents = false, Unused }, nil},
		"it has no configuration":               {runs(Raft{}), nil},
		"its log names only the founder so far": {runs(Raft{Members: 1}), nil},
		"it is held, and has a standby":         {runs(Raft{Members: 2, Sole: true, Held: true}), nil},
		"it has another voter":                  {runs(Raft{Members: 2}), []Digest{named}},
		"it knows that voter already": {
			func(f *Facts) { runs(Raft{Members: 2})(f); f.Memory.Known = []Digest{named} }, []Digest{named},
		},
		"it leads alone": {leadsAlone, []Digest{booked, answered}},
		"its join names itself too": {
			func(f *Facts) { leadsAlone(f); f.Settings.JoinAddrs = []Digest{named, own} }, []Digest{booked, answered, own},
		},
	} {
		f := baseFacts(Starting, Used, Raft{})
		f.Settings.JoinAddrs, f.Directory.ClientAddrs = []Digest{named}, []Digest{booked}
		f.Others.MemberAddrs, f.Memory = []Digest{answered}, Memory{ClusterID: "ours", KeepsKnown: true}
		c.change(&f)
		if got := Remember(&f, Verdict{}).Known; !slices.Equal(got, c.want) {
			t.Errorf("%s: the node knows %v, want %v", name, got, c.want)
		}
	}
}

func TestRememberedAddressesThatMembersHaveLeftStayShunned(t *testing.T) {
	const left, inUseAgain, other Digest = 1, 2, 3
	f := Facts{Memory: Memory{Left: []Digest{left, inUseAgain}}, Directory: Directory{MemberAddrs: []Digest{inUseAgain}}}
	for addr, want := range map[Digest]bool{left: true, inUseAgain: false, other: false} {
		if f.ShunsInReplay(addr) != want {
			t.Errorf("in its replay, the node shuns the address %d: %t", addr, !want)
		}
	}
	f.Directory.Replayed = true
	if f.ShunsInReplay(left) {
		t.Error("the node still shuns an address after its replay")
	}
	if got := f.Bequest(); !slices.Equal(got, []Digest{left}) {
		t.Errorf("once the members have moved, a node that joins must shun %v", got)
	}
	f.Memory = Memory{Shunned: []Digest{inUseAgain}}
	if got := f.Bequest(); !slices.Equal(got, f.Memory.Shunned) {
		t.Errorf("before the members have moved, a node that joins must shun %v", got)
	}
}
