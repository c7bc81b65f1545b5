package peercmd

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// echo takes the nonce for the challenge, and the challenge for its proof.
type echo struct{ Verifier }

func (echo) Challenge(nonce string) string { return nonce }

func (echo) AnswerProof(_ context.Context, challenge, message, proof string) (string, error) {
	if proof != challenge {
		return "", ErrNoProof
	}
	return message, nil
}

func (echo) CheckCall(challenge, proof string, _ []string) error {
	if proof != challenge {
		return ErrNoProof
	}
	return nil
}

func TestAChallengeIsGoodForOneAttempt(t *testing.T) {
	var delayed bool
	run := func(w *wire.Writer, args [][]byte) { w.Bulk(bytes.Join(args, []byte(" "))) }
	e := Env{&session.Session{Ctx: t.Context()}, echo{}, func() { delayed = true }, run, new(string)}
	for _, step := range [][2]string{
		{"PROVE hello ", "WRONGPASS"},
		{"CHALLENGE a", "a"}, {"PROVE hello b", "WRONGPASS"}, {"PROVE hello a", "WRONGPASS"},
		{"CHALLENGE b", "b"}, {"PROVE hello b", "hello"}, {"PROVE hello b", "WRONGPASS"},
		{"CALL  status", "WRONGPASS"},
		{"CHALLENGE c", "c"}, {"CALL d status", "WRONGPASS"}, {"CALL c status", "WRONGPASS"},
		{"CHALLENGE d", "d"}, {"CALL d status", "redoubt status"}, {"CALL d status", "WRONGPASS"}, {"PROVE hello d", "WRONGPASS"},
		{"PROVE hello", "syntax"}, {"CALL d", "syntax"},
	} {
		var args [][]byte
		for word := range strings.SplitSeq("REDOUBT PEER "+step[0], " ") {
			args = append(args, []byte(word))
		}
		w := wire.NewWriter()
		delayed = false
		e.peer(w, args)
		testenv.Contains(t, string(w.Bytes()), step[1])
		if delayed != (step[1] == "WRONGPASS") || e.Session.Authenticated {
			t.Errorf("%s: delayed %t, logged in %t", step[0], delayed, e.Session.Authenticated)
		}
	}
}

func TestADeniedClientCanOnlyProve(t *testing.T) {
	const challenge = "REDOUBT PEER CHALLENGE a"
	for _, lines := range [][]string{ // The last command of each finds the connection closed.
		{"PING"}, {"REDOUBT STATUS"}, {challenge, "GET k"}, {challenge, "REDOUBT PEER PROVE a a", challenge},
	} {
		near, far := net.Pipe()
		e := Env{Session: &session.Session{Ctx: t.Context()}, Verifier: echo{}, Challenge: new(string)}
		go e.ServeDenied(far, "DENIED", time.Minute)
		c := respclient.NewConn(near)
		refusal, err := c.Receive()
		testenv.Must(t, err)
		testenv.Contains(t, refusal.Text(), "DENIED")
		for i, line := range lines {
			if reply, err := c.Do(strings.Fields(line)...); (err != nil) != (i == len(lines)-1) || reply.IsError() {
				t.Errorf("%s of %q: %s, %v", line, lines, reply.Text(), err)
			}
		}
	}
}
