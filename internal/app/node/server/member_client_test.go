package server

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// scriptedMember is a client port that gives one reply to every proof, and knows one login.
type scriptedMember struct {
	toProof, login string
	// toStranger is the reply to a command without a login, if that is not NOAUTH.
	toStranger string
	// toChallenges and toProofs replace the first replies to those commands.
	toChallenges, toProofs []string
}

// serve returns the commands that it has got, without their random words.
func (m scriptedMember) serve(nc net.Conn) (got []string) {
	in, reply := wire.NewReader(nc, nil), cmp.Or(m.toStranger, "-NOAUTH Authentication required.")
	for args, err := in.Next(); err == nil; args, err = in.Next() {
		line, answer := string(bytes.Join(args, []byte(" "))), reply
		switch {
		case strings.HasPrefix(line, "REDOUBT PEER CHALLENGE "):
			line, answer = "challenge", next(&m.toChallenges, "+fresh")
		case strings.HasPrefix(line, "REDOUBT PEER CALL "):
			line, answer = "proof", next(&m.toProofs, m.toProof)
		case line == m.login:
			answer, reply = "+OK", "+OK"
		case strings.HasPrefix(line, "AUTH "):
			answer = "-WRONGPASS invalid username-password pair or user is disabled."
		}
		got = append(got, line)
		fmt.Fprintf(nc, "%s\r\n", answer)
	}
	return got
}

func next(replies *[]string, otherwise string) (reply string) {
	if len(*replies) == 0 {
		return otherwise
	}
	reply, *replies = (*replies)[0], (*replies)[1:]
	return reply
}

func TestWhatANodeShowsToAMember(t *testing.T) {
	const (
		both                     = "requirepass old masterauth secret"
		asUser                   = both + " masteruser node"
		release120, wrong, lacks = "-ERR syntax error", "-WRONGPASS no", "-NOAUTH no secret"
		restricted               = "-NOPERM no"
		twoSecrets               = both + " masterauth-alternate next"
		differs                  = "it has another masterauth. To join, give this node the masterauth"
	)
	for name, c := range map[string]struct {
		settings   string
		member     scriptedMember
		sent, cure string // cure is empty if the call succeeds
	}{
		"a proof":            {both, scriptedMember{toProof: "+OK"}, "challenge, proof", ""},
		"an open member":     {both, scriptedMember{toStranger: "+OK"}, "REDOUBT STATUS", ""},
		"a restricted user":  {both, scriptedMember{toProof: "+OK", toStranger: restricted}, "REDOUBT STATUS, challenge, proof", ""},
		"no secret":          {"requirepass old", scriptedMember{login: "AUTH old"}, "AUTH old, REDOUBT STATUS", ""},
		"nothing":            {"", scriptedMember{}, "", "it asks for a password. To join, give this node the masterauth"},
		"a member without":   {both, scriptedMember{toProof: lacks, login: "AUTH old"}, "challenge, proof, AUTH old, REDOUBT STATUS", ""},
		"the last release":   {both, scriptedMember{toProof: release120, login: "AUTH secret"}, "challenge, proof, AUTH old, AUTH secret, REDOUBT STATUS", ""},
		"its user for nodes": {asUser, scriptedMember{toProof: release120, login: "AUTH node secret"}, "challenge, proof, AUTH node secret, REDOUBT STATUS", ""},
		"it lacks that user": {asUser, scriptedMember{toProof: release120}, "challenge, proof, AUTH node secret", "ACL SETUSER node on"},
		"it is restricted":   {both, scriptedMember{toProof: release120, toStranger: restricted}, "REDOUBT STATUS, challenge, proof, REDOUBT STATUS", "1.2.0"},
		"no challenge":       {both, scriptedMember{toChallenges: []string{"-ERR no"}}, "challenge, REDOUBT STATUS", "NOAUTH"},
		"another secret":     {twoSecrets, scriptedMember{toProof: wrong}, "challenge, proof, challenge, proof, REDOUBT STATUS", differs},
		"another secret, and then none": {
			twoSecrets, scriptedMember{toProofs: []string{wrong, lacks}}, "challenge, proof, challenge, proof, REDOUBT STATUS", differs,
		},
		"another secret, and then no challenge": {
			twoSecrets, scriptedMember{toProof: wrong, toChallenges: []string{"+fresh", "-ERR no"}},
			"challenge, proof, challenge, REDOUBT STATUS", differs,
		},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := settingsOf(t, c.settings)
			got := make(chan []string, 1)
			addr := testenv.Serve(t, func(nc net.Conn) { got <- c.member.serve(nc) })
			client := &memberClient{cfg: cfg, log: slog.New(slog.DiscardHandler)}
			_, err := client.ask(t.Context(), addr, "", "REDOUBT", "STATUS")
			if sent := strings.Join((<-got)[1:], ", "); sent != c.sent {
				t.Errorf("after PING it sends %q, want %q", sent, c.sent)
			}
			if c.cure == "" {
				testenv.Must(t, err)
			} else if !errors.Is(err, join.ErrDenied) || !strings.Contains(err.Error(), c.cure) {
				t.Errorf("got %v, want a denial with %q", err, c.cure)
			}
		})
	}
}

// settingsOf takes names and values in turn.
func settingsOf(t *testing.T, pairs string) *config.Config {
	cfg := config.New()
	for words := strings.Fields(pairs); len(words) > 0; words = words[2:] {
		testenv.Must(t, cfg.Derive(words[0], words[1]))
	}
	return cfg
}
