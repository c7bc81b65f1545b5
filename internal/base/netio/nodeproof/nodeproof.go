// Package nodeproof lets a node show at another node's client port that it has masterauth, without sending that secret
// (docs/adr/0087). Users and passwords are part of the data, so a node cannot rely on a login: its own file may have an
// old password, and the other node may have lost its users.
//
//	REDOUBT PEER CHALLENGE nonce       ->  a text that the server has never sent before
//	REDOUBT PEER PROVE message proof   ->  the address of the peer port
//	REDOUBT PEER CALL proof word...    ->  the reply to REDOUBT word...
//
// A proof is Sign(masterauth, label, challenge, texts...), where the texts are the message or the words. A challenge is
// good for one proof on its connection. So a recorded proof is useless, and whoever relays a proof cannot change what
// it asks for.
//
// The functions keep no state. Any goroutine may call them, with a connection that it owns.
package nodeproof

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// A Label keeps a proof from being of use in another command, protocol or version.
type Label string

// The labels of PROVE and of CALL.
const (
	ForMessage Label = "redoubt client port 1"
	ForCall    Label = "redoubt client port call 1"
)

// Sign returns the HMAC-SHA256 of some texts, each behind its length and a colon.
func Sign(key string, texts ...string) string {
	mac := hmac.New(sha256.New, []byte(key))
	for _, text := range texts {
		fmt.Fprintf(mac, "%d:%s", len(text), text)
	}
	return hex.EncodeToString(mac.Sum(nil))
}

// Proof answers a challenge, and vouches for some texts.
func (l Label) Proof(secret, challenge string, texts ...string) string {
	return Sign(secret, slices.Concat([]string{string(l), challenge}, texts)...)
}

// Accepts reports whether a proof was made with one of the secrets.
func (l Label) Accepts(proof string, secrets []string, challenge string, texts ...string) bool {
	return slices.ContainsFunc(secrets, func(secret string) bool {
		return hmac.Equal([]byte(proof), []byte(l.Proof(secret, challenge, texts...)))
	})
}

// Settings is the part of config.Config that has the secrets.
type Settings interface{ String(name string) string }

// Secrets returns masterauth and its alternate. It returns none without masterauth, because anybody can sign with an
// empty key.
func Secrets(settings Settings) (all []string) {
	for _, name := range []string{"masterauth", "masterauth-alternate"} {
		secret := settings.String(name)
		if secret == "" {
			break
		}
		all = append(all, secret)
	}
	return all
}

var (
	// ErrUnavailable says that only a login is left: one side has no secret, or the server does not know the command.
	ErrUnavailable = errors.New("the server takes no proof of masterauth")
	// ErrNoChallenge is the ErrUnavailable of a server that does not even give a challenge, as every node does.
	ErrNoChallenge = fmt.Errorf("%w", ErrUnavailable)
	// ErrRefused says that the server has a secret, which is none of the caller's.
	ErrRefused = errors.New("it has another masterauth")
)

// AskChallenge returns a server's challenge, or ErrNoChallenge if the server refuses REDOUBT PEER.
func AskChallenge(c *respclient.Conn, nonce string) (string, error) {
	reply, err := c.Do("REDOUBT", "PEER", "CHALLENGE", nonce)
	if hasCode(reply, "DENIED") { // Protected mode says this unasked.
		reply, err = c.Receive()
	}
	if reply.IsError() && !hasCode(reply, "LOADING") {
		return "", ErrNoChallenge
	}
	_, err = respclient.Check(reply, err)
	return reply.Text(), err
}

// errUnknownForm is the reply of release 1.2.0, which has CHALLENGE but not CALL.
const errUnknownForm = "ERR syntax error"

// Call has a server run one of the subcommands of REDOUBT that nodes send, such as the words "STATUS". It tries the
// secrets in turn. An error reply of the subcommand is only returned as the value. After ErrUnavailable and ErrRefused
// the subcommand has not run, and the connection is still usable. A server that has refused one secret cannot take that
// back by taking no proof of the next.
func Call(c *respclient.Conn, secrets []string, words ...string) (respclient.Value, error) {
	failure := ErrUnavailable
	for _, secret := range secrets {
		challenge, err := AskChallenge(c, rand.Text())
		if errors.Is(err, ErrUnavailable) && failure == ErrRefused {
			break
		}
		if err != nil {
			return respclient.Value{}, err
		}
		proof := ForCall.Proof(secret, challenge, words...)
		reply, err := c.Do(slices.Concat([]string{"REDOUBT", "PEER", "CALL", proof}, words)...)
		switch {
		case hasCode(reply, "NOAUTH"), reply.IsError() && reply.Text() == errUnknownForm:
			return respclient.Value{}, failure
		case !hasCode(reply, "WRONGPASS"):
			return reply, err
		}
		failure = ErrRefused
	}
	return respclient.Value{}, failure
}

func hasCode(reply respclient.Value, code string) bool {
	return reply.IsError() && strings.HasPrefix(reply.Text(), code+" ")
}
