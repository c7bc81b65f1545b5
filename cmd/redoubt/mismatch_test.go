package main

import (
	"io"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// site has two clusters of one node to disagree with. The plain one has passwords, and the secure one has only TLS.
type site struct {
	plain, secure         *node
	plainHTTP, secureHTTP string
	// certs has the folders "own" and "other", each with an authority, and n.crt for this machine. The first also has
	// far.crt, which is for another machine.
	certs string
}

func startSite(t *testing.T) *site {
	s := &site{certs: t.TempDir(), plain: newNode(t, "n1"), secure: newNode(t, "n1")}
	for _, line := range []string{
		"own ca", "own node n --host " + localHost, "own node far --host far.example",
		"other ca --name Other", "other node n --host " + localHost,
	} {
		words := strings.Fields(line)
		if code, out := runHere(slices.Concat([]string{"cert"}, words[1:], []string{"--dir", s.file(words[0])})...); code != 0 {
			t.Fatal(out)
		}
	}
	http := testport.Reserve(t, 2)
	s.plainHTTP, s.secureHTTP = localAddr(http), localAddr(http+1)
	s.plain.start(t, "--bootstrap", "--requirepass", "pw", "--masterauth", "secret", "--http-port", strconv.Itoa(http))
	s.secure.process = launch(t, s.secure.args(slices.Concat(s.keys("own/n", "own"), onlyTLS(s.secure),
		[]string{"--bootstrap", "--node-tls", "--http-tls", "--http-port", strconv.Itoa(http + 1)})...)...)
	s.plain.awaitOutput("serving as the leader")
	s.secure.awaitOutput("serving as the leader")
	return s
}

func (s *site) file(name string) string { return filepath.Join(s.certs, name) }

// keys returns the settings for a certificate and for the folder of the authority to trust.
func (s *site) keys(cert, authority string) []string {
	return []string{"--tls-cert-file", s.file(cert + ".crt"), "--tls-key-file", s.file(cert + ".key"),
		"--tls-ca-cert-file", s.file(authority + "/ca.crt")}
}

func onlyTLS(n *node) []string {
	return []string{"--port", "0", "--tls-port", strings.TrimPrefix(n.resp, localHost+":")}
}

// For each thing on which a tool and a node, or two nodes, must agree, the message names the side and the setting.
func TestMismatches(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	t.Run("tool", s.testTool)
	t.Run("node", s.testNode)
}

func (s *site) testTool(t *testing.T) {
	trusting := "--tls --cacert " + s.file("own/ca.crt")
	certified := trusting + " --cert " + s.file("own/n.crt") + " --key " + s.file("own/n.key")
	stranger := trusting + " --cert " + s.file("other/n.crt") + " --key " + s.file("other/n.key")
	status, dryRun := "cluster status --addr ", "import --dry-run -a pw --addr "+s.plain.resp
	for _, c := range []struct{ command, flags, want string }{
		{status + s.plain.resp, "", "the node asks for a password: give --password"},
		{status + s.plain.resp, "-a secret", "--password takes the node's requirepass"},
		{status + s.plain.resp, trusting, "the server does not use TLS: remove --tls"},
		{status + s.secure.resp, "", "the server requires TLS: add --tls"},
		{status + s.secure.resp, "--tls --cacert " + s.file("other/ca.crt"), "authority's file with --cacert"},
		{status + s.secure.resp, trusting, "(tls-auth-clients); give your client certificate with --cert"},
		{status + s.secure.resp, stranger, "--cert must be valid, and signed by an authority in the node's tls-ca-cert-file"},
		{status + strings.Replace(s.secure.resp, localHost, "localhost", 1), certified, "that the node's tls-cert-file lists"},
		{status + s.plain.raft, "", "not its raft-addr"},
		{status + s.plain.raft, "-a pw", "not its raft-addr"},
		{status + s.plain.raft, trusting, "not its raft-addr"},
		{status + s.secure.raft, certified, "not its raft-addr"},
		{status + s.secure.raft, trusting, "not its raft-addr"},
		{status + s.secure.raft, "", "not its raft-addr"},
		{dryRun, "redis://" + s.plain.resp, "the source wants its password"},
		{"import --addr " + s.plain.resp, "redis://" + s.secure.resp, "(--addr), not the source: the node asks for a password"},
		{status + s.plainHTTP, "", "not its http-port"},
		{status + s.plainHTTP, trusting, "not its http-port"},
		{status + s.secureHTTP, "", "not its http-port"},
		{status + s.secureHTTP, trusting, "not its http-port"},
		{"export -o - --addr " + s.plainHTTP, "", "not its http-port"},
		{status + testport.Addr(t), "", "its bind and port differ from --addr"},
		{dryRun, "redis://" + s.secure.resp, "begin the source's address with rediss://"},
		{dryRun, "rediss://" + s.plain.resp, "begin the source's address with redis://"},
		{dryRun, "redis://:wrong@" + s.plain.resp, "the source's password goes into its address"},
	} {
		t.Run(c.want, func(t *testing.T) {
			t.Parallel()
			// The diagnosis comes from a probe with a short timeout, which a stalled machine can miss.
			testenv.Eventually(t, "the error says so", func() bool {
				out, errs, code := run(t, strings.Fields(c.command+" "+c.flags)...)
				t.Logf("%s %s: %s%s", c.command, c.flags, out, errs)
				return code == 1 && strings.Contains(errs, c.want)
			})
		})
	}
}

func (s *site) testNode(t *testing.T) {
	passwords, nodeTLS := []string{"--requirepass", "pw", "--masterauth", "secret"}, []string{"--node-tls"}
	silentPort := testenv.Serve(t, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	for i, c := range []struct {
		join  string
		flags []string
		want  string
		slow  bool // The message follows a timeout.
	}{
		{join: s.plain.resp, flags: []string{"--requirepass", "other"}, want: "give this node the masterauth of the members. If they have none"},
		{join: s.plain.resp, flags: []string{"--masterauth", "other"}, want: "it has another masterauth. To join, give this node"},
		{join: s.plain.resp, flags: passwords[:2], want: "the peer has a secret (masterauth), this node has none"},
		{join: s.plain.resp, flags: slices.Concat(passwords, []string{"--masterauth", "other"}),
			want: "it has another masterauth"},
		{join: s.plain.resp, flags: slices.Concat(passwords, []string{"--node-id", "n1"}),
			want: "the node-id n1 is taken by the member that runs at " + s.plain.resp},
		{join: s.plain.raft, want: "not its raft-addr"},
		{join: s.plainHTTP, want: "not its http-port"},
		{join: s.secure.resp, want: "the server requires TLS, but this node joins without TLS: give it a certificate"},
		{join: s.secure.resp, flags: append(s.keys("other/n", "other"), nodeTLS...),
			want: "this node's tls-ca-cert-file lacks the authority that signed the member's tls-cert-file"},
		{join: s.secure.resp, flags: append(s.keys("other/n", "own"), nodeTLS...),
			want: "this node's tls-cert-file must be valid, and signed by an authority in the member's tls-ca-cert-file"},
		{join: s.secure.resp, flags: append(s.keys("own/far", "own"), nodeTLS...),
			want: "peer port of m10, so compare their masterauth, node-tls, tls-cert-file"},
		{join: s.secure.resp, flags: append(s.keys("own/n", "own"), "--node-tls=no", "--port", "0", "--tls-port", strconv.Itoa(testport.Reserve(t, 1))),
			want: "it speaks TLS, and this node has node-tls no"},
		{join: s.plain.resp, flags: slices.Concat(passwords, s.keys("own/n", "own"), nodeTLS), slow: true,
			want: "the server does not use TLS, but this node does, because it has node-tls yes"},
		{join: s.plain.resp, flags: slices.Concat(passwords, []string{"--raft-advertise", silentPort}), slow: true,
			want: "has not reached its peer port"},
		{join: s.plain.resp, flags: slices.Concat(passwords, []string{"--raft-advertise", testport.Addr(t)}),
			want: "the member does not reach the joining node's peer port"},
		{join: s.secure.resp, flags: []string{"--bootstrap-expect", "2"}, want: "but this node joins without TLS"},
	} {
		t.Run(c.want, func(t *testing.T) {
			if c.slow {
				testenv.FullOnly(t, "it waits for a timeout")
			}
			t.Parallel()
			n := newNode(t, "m"+strconv.Itoa(i))
			launch(t, n.args(append([]string{"--join", c.join}, c.flags...)...)...).awaitOutput(c.want)
		})
	}
}

// Nodes may differ in the other settings that act on the whole cluster. The status then says which node has what.
func TestStatusNamesDifferentSettings(t *testing.T) {
	t.Parallel()
	differing := []string{
		"--databases", "4", "--raft-profile", "wan", "--stabilization-ms", "50", "--read-consistency", "lease",
		"--auto-finalize-upgrade", "no", "--masteruser", "default",
	}
	first := newNode(t, "n1").start(t, "--bootstrap")
	newNode(t, "n2").start(t, append(differing, "--join", first.resp)...)
	st := first.awaitCluster("the nodes have compared their settings", func(st *cluster.ClusterStatus) bool {
		return len(st.Differences) > 0
	})
	for flag := range slices.Chunk(differing, 2) {
		setting, _ := config.Lookup(flag[0][2:])
		i := slices.IndexFunc(st.Differences, func(d cluster.SettingDifference) bool { return d.Name == setting.Name })
		if i < 0 {
			t.Errorf("nothing is said of %s", setting.Name)
			continue
		}
		testenv.Contains(t, st.Differences[i].String(), " on n1", " on n2")
	}
}

func TestUpgradeInTheStatus(t *testing.T) {
	for want, st := range map[string]cluster.ClusterStatus{
		"upgrade: final":     {LeaderID: "a", Level: 13, Members: []cluster.MemberStatus{{Level: 13}, {Level: 13}}},
		"upgrade: not final": {LeaderID: "a", Level: 12, Members: []cluster.MemberStatus{{Level: 12}, {Level: 13}}},
		"":                   {Level: 12, Members: []cluster.MemberStatus{{Level: 13}}},
	} {
		var b strings.Builder
		testenv.Must(t, printUpgrade(&b, &st))
		if got, _, _ := strings.Cut(strings.TrimSpace(b.String()), ";"); got != want {
			t.Errorf("got %q, want %q", &b, want)
		}
	}
}
