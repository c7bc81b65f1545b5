package peerport

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/transport"
)

// Users are part of the data, so a node cannot rely on a login at another node that has lost its data or has not
// applied them yet. It proves masterauth instead (docs/adr/0087):
//
//	REDOUBT PEER CHALLENGE nonce       ->  salt "." sign(key of the process, nonce, salt)
//	REDOUBT PEER PROVE message proof   ->  the address of the peer port
//
// The proof is sign(masterauth, proofLabel, challenge, message).

// proofLabel keeps a proof from being of use in another protocol or version.
const proofLabel = "redoubt client port 1"

// message is what a proof vouches for.
type message struct {
	Op      string  `json:"op"` // OpCall or opSeek
	Cluster string  `json:"cluster"`
	From    Request `json:"from"`
}

// sign returns the HMAC-SHA256 of some texts, each behind its length and a colon.
func sign(key string, texts ...string) string {
	mac := hmac.New(sha256.New, []byte(key))
	for _, text := range texts {
		fmt.Fprintf(mac, "%d:%s", len(text), text)
	}
	return hex.EncodeToString(mac.Sum(nil))
}

func isSigned(signature, key string, texts ...string) bool {
	return hmac.Equal([]byte(signature), []byte(sign(key, texts...)))
}

// secrets returns none without masterauth, because anybody can sign with an empty key.
func (p *Port) secrets() (all []string) {
	for _, name := range []string{"masterauth", "masterauth-alternate"} {
		secret := p.settings.String(name)
		if secret == "" {
			break
		}
		all = append(all, secret)
	}
	return all
}

// Challenge is that of resp.Backend. Only this process can tell its challenges from random text.
func (p *Port) Challenge(nonce string) string {
	salt := rand.Text()
	return salt + "." + sign(p.challengeKey, nonce, salt)
}

func (p *Port) hasIssued(nonce, challenge string) bool {
	salt, signature, _ := strings.Cut(challenge, ".")
	return isSigned(signature, p.challengeKey, nonce, salt)
}

// AnswerProof is that of resp.Backend.
func (p *Port) AnswerProof(ctx context.Context, challenge, text, proof string) (peerAddr string, err error) {
	for _, secret := range p.secrets() {
		if isSigned(proof, secret, proofLabel, challenge, text) {
			err := p.answerMessage(ctx, text)
			return p.transport.Addr(), err
		}
	}
	return "", resp.ErrNoProof
}

func (p *Port) answerMessage(ctx context.Context, text string) error {
	var m message
	if err := json.Unmarshal([]byte(text), &m); err != nil || m.From.Route == nil {
		return errors.New("the message does not describe a node on another machine")
	}
	switch m.Op {
	case OpCall:
		// This comes first, so that an empty node begins no cluster even if it cannot reach its caller.
		p.cfg.OnCall(transport.Identity{ClusterID: m.Cluster, NodeID: m.From.ID, Instance: m.From.Instance})
		return p.AnswerCall(ctx, m.From)
	case opSeek:
		return p.answerSeek(m)
	}
	return fmt.Errorf("unknown operation %q", m.Op)
}

// errNoChallenge says that a server refuses REDOUBT PEER, or that this node has no secret to prove.
var errNoChallenge = errors.New("the server gives no challenge")

func askChallenge(c *respclient.Conn, nonce string) (string, error) {
	reply, err := c.Do("REDOUBT", "PEER", "CHALLENGE", nonce)
	if reply.IsError() && strings.HasPrefix(reply.Text(), "DENIED ") { // Protected mode says this unasked.
		reply, err = c.Receive()
	}
	if reply.IsError() && !strings.HasPrefix(reply.Text(), "LOADING ") {
		return "", errNoChallenge
	}
	_, err = respclient.Check(reply, err)
	return reply.Text(), err
}

// sendProven sends a message to a client port. An error reply is returned both as the value and as an error.
func (p *Port) sendProven(ctx context.Context, addr, op string, req Request) (reply respclient.Value, err error) {
	text, err := json.Marshal(message{Op: op, Cluster: p.cfg.ClusterID(), From: req})
	if err != nil {
		return reply, err
	}
	err = errNoChallenge // Without a secret, only a login is left.
	for _, secret := range p.secrets() {
		reply, err = p.prove(ctx, addr, secret, string(text))
		if !strings.HasPrefix(reply.Text(), "WRONGPASS ") {
			break
		}
	}
	return reply, err
}

func (p *Port) prove(ctx context.Context, addr, secret, text string) (reply respclient.Value, err error) {
	err = p.cfg.Talk(ctx, addr, p.expectsTLS(), func(c *respclient.Conn) error {
		challenge, err := askChallenge(c, rand.Text())
		if err != nil {
			return err
		}
		reply, err = c.Do("REDOUBT", "PEER", "PROVE", text, sign(secret, proofLabel, challenge, text))
		_, err = respclient.Check(reply, err)
		return err
	})
	return reply, err
}

// expectsTLS assumes that the other nodes require TLS if this one does.
func (p *Port) expectsTLS() bool { return p.settings.NodeTLS() || p.settings.Int("port") == 0 }
