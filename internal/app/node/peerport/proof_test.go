package peerport

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/netio/nodeproof"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/transport"
)

func TestNothingHappensWithoutAProof(t *testing.T) {
	const call = `{"op":"call-member","cluster":"c","from":{"id":"n2","raft_addr":"192.0.2.2:7379",` +
		`"route":{"from":"192.0.2.2","to":"192.0.2.1"}}}`
	sign := nodeproof.ForMessage.Proof
	for name, c := range map[string]struct {
		file, proof string
		valid       bool
	}{
		"the secret":         {usual, sign("secret", "fresh", call), true},
		"the second secret":  {usual + "masterauth-alternate next", sign("next", "fresh", call), true},
		"a password":         {usual + "requirepass app", sign("app", "fresh", call), false},
		"an empty secret":    {usual, sign("", "fresh", call), false},
		"no secret at all":   {"bind 192.0.2.1", sign("", "fresh", call), false},
		"another challenge":  {usual, sign("secret", "old", call), false},
		"another message":    {usual, sign("secret", "fresh", "{}"), false},
		"a proof for a call": {usual, nodeproof.ForCall.Proof("secret", "fresh", call), false},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fake{}
			p, err := f.start(t, c.file)
			testenv.Must(t, err)
			answer, err := p.AnswerProof(t.Context(), "fresh", call, c.proof)
			for what, happened := range map[string]bool{
				"accepted": !errors.Is(err, resp.ErrNoProof), "answered": answer != "", "dialed": f.dialed.Load(),
				"stored": f.stored != nil, "remembered": f.caller.ClusterID == "c",
			} {
				if happened != c.valid {
					t.Errorf("%s: %t", what, happened)
				}
			}
		})
	}
}

func TestACallNeedsItsOwnProof(t *testing.T) {
	sign, words := nodeproof.ForCall.Proof, []string{"ADMIN", "remove", "n2"}
	for name, c := range map[string]struct {
		file, proof string
		want        error
	}{
		"the secret":        {usual, sign("secret", "fresh", words...), nil},
		"the second secret": {usual + "masterauth-alternate next", sign("next", "fresh", words...), nil},
		"a password":        {usual + "requirepass app", sign("app", "fresh", words...), resp.ErrNoProof},
		"an empty secret":   {usual, sign("", "fresh", words...), resp.ErrNoProof},
		"no secret at all":  {"bind 192.0.2.1", sign("", "fresh", words...), resp.ErrNoSecret},
		"another challenge": {usual, sign("secret", "old", words...), resp.ErrNoProof},
		"another node":      {usual, sign("secret", "fresh", "ADMIN", "remove", "n3"), resp.ErrNoProof},
		"other bounds":      {usual, sign("secret", "fresh", "ADMIN", "removen", "2"), resp.ErrNoProof},
		"another label":     {usual, nodeproof.ForMessage.Proof("secret", "fresh", words...), resp.ErrNoProof},
	} {
		p, err := new(fake).start(t, c.file)
		testenv.Must(t, err)
		if err := p.CheckCall("fresh", c.proof, words); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestAProcessKnowsOnlyItsOwnChallenges(t *testing.T) {
	p, err := new(fake).start(t, usual)
	testenv.Must(t, err)
	other, err := new(fake).start(t, usual)
	testenv.Must(t, err)
	c := p.Challenge("nonce")
	if c == p.Challenge("nonce") || !p.hasIssued("nonce", c) || p.hasIssued("later", c) || other.hasIssued("nonce", c) {
		t.Errorf("the challenge %s is not bound to one request at one process", c)
	}
}

func TestJoinThroughATunnel(t *testing.T) {
	const second = "127.0.0.1:7380"
	for _, c := range []struct {
		node          *fake
		addr, refusal string
	}{
		{&fake{}, closed, `a "raft-addr" with another port`},
		{&fake{answers: map[string]error{second: transport.ErrDial}}, second, "Add a tunnel to " + second},
		{&fake{wayBack: "refused"}, second, "Add a tunnel to " + closed},
		{&fake{}, second, ""},
	} {
		p, err := c.node.start(t, usual)
		testenv.Must(t, err)
		req := Request{Member: fsm.Member{ID: "n2", RaftAddr: c.addr}, Dialed: "127.0.0.1:8000"}
		checkError(t, p.Admit(t.Context(), req), c.refusal)
	}
}

func TestAnotherClusterGivesNoNewAddress(t *testing.T) {
	p, err := new(fake).start(t, usual)
	testenv.Must(t, err)
	from := Request{Route: &Route{From: netip.MustParseAddr("192.0.2.2")}}
	checkError(t, p.answerSeek(message{Cluster: "other", From: from}), "not in the caller's cluster")
}

func TestClosedPortIsNotAnnouncedToAnotherMachine(t *testing.T) {
	route := &Route{From: netip.MustParseAddr("192.0.2.2"), To: netip.MustParseAddr("192.0.2.1")}
	for stored, want := range map[string]bool{"": false, "192.0.2.1": true} {
		node := &fake{stored: []byte(stored)}
		p, err := node.start(t, usual)
		testenv.Must(t, err)
		testenv.Must(t, p.answerSeek(message{Cluster: "own", From: Request{Route: route}}))
		if node.announced != want {
			t.Errorf("with its port at %s, announced is %t", node.self.RaftAddr, node.announced)
		}
	}
}

func TestAChallengeShowsItsCluster(t *testing.T) {
	nodeOf := func(clusterID string) *Port {
		p, err := new(fake).start(t, usual)
		testenv.Must(t, err)
		p.cfg.ClusterID = func() string { return clusterID }
		return p
	}
	asker := nodeOf("ours")
	for name, c := range map[string]struct {
		challenge string
		want      bool
	}{
		"a twin": {nodeOf("ours").Challenge("nonce"), true}, "the asker itself": {asker.Challenge("nonce"), false},
		"another cluster": {nodeOf("theirs").Challenge("nonce"), false}, "a recording": {nodeOf("ours").Challenge("old"), false},
	} {
		if asker.isFromOwnCluster("nonce", c.challenge) != c.want {
			t.Errorf("%s is taken for another node of the cluster: %t", name, !c.want)
		}
	}
}
