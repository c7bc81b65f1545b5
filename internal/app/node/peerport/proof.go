package peerport

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/nodeproof"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/transport"
)

// Package nodeproof has the exchange with which a node proves masterauth. This file has its messages and challenges.

// message is what a proof vouches for.
type message struct {
	Op      string  `json:"op"` // OpCall or opSeek
	Cluster string  `json:"cluster"`
	From    Request `json:"from"`
}

// Challenge is that of resp.Backend. Only this process can tell its challenges from random text, and only a node that
// knows the cluster's id can tell that they come from its cluster.
func (p *Port) Challenge(nonce string) string {
	salt := rand.Text()
	salt += "-" + p.clusterTag(nonce, salt)
	return salt + "." + nodeproof.Sign(p.challengeKey, nonce, salt)
}

func (p *Port) clusterTag(nonce, random string) string {
	return nodeproof.Sign(p.cfg.ClusterID(), "redoubt cluster tag 1", nonce, random)
}

// IsOfOwnCluster reports whether another process with this node's cluster id serves clients at addr. It needs no login,
// and tells a foreign server nothing. It fails if nothing answers.
func (p *Port) IsOfOwnCluster(ctx context.Context, addr string) (bool, error) {
	nonce := rand.Text()
	challenge, err := p.fetchChallenge(ctx, addr, nonce, p.expectsTLS())
	if errors.Is(err, nodeproof.ErrUnavailable) {
		return false, nil
	}
	return err == nil && p.isFromOwnCluster(nonce, challenge), err
}

func (p *Port) isFromOwnCluster(nonce, challenge string) bool {
	salt, _, _ := strings.Cut(challenge, ".")
	random, tag, _ := strings.Cut(salt, "-")
	return hmac.Equal([]byte(tag), []byte(p.clusterTag(nonce, random))) && !p.hasIssued(nonce, challenge)
}

func (p *Port) hasIssued(nonce, challenge string) bool {
	salt, signature, _ := strings.Cut(challenge, ".")
	return hmac.Equal([]byte(signature), []byte(nodeproof.Sign(p.challengeKey, nonce, salt)))
}

// AnswerProof is that of resp.Backend.
func (p *Port) AnswerProof(ctx context.Context, challenge, text, proof string) (peerAddr string, err error) {
	if !nodeproof.ForMessage.Accepts(proof, nodeproof.Secrets(p.settings), challenge, text) {
		return "", resp.ErrNoProof
	}
	err = p.answerMessage(ctx, text)
	return p.transport.Addr(), err
}

// CheckCall is that of resp.Backend. A node under the name redis-server takes no proof, because no node can join it,
// and its masterauth is only the password of a Redis master.
func (p *Port) CheckCall(challenge, proof string, words []string) error {
	switch secrets := nodeproof.Secrets(p.settings); {
	case len(secrets) == 0, p.cfg.Fixed:
		return resp.ErrNoSecret
	case !nodeproof.ForCall.Accepts(proof, secrets, challenge, words...):
		return resp.ErrNoProof
	}
	return nil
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

// sendProven sends a message to a client port. An error reply is returned both as the value and as an error.
func (p *Port) sendProven(ctx context.Context, addr, op string, req Request) (reply respclient.Value, err error) {
	text, err := json.Marshal(message{Op: op, Cluster: p.cfg.ClusterID(), From: req})
	if err != nil {
		return reply, err
	}
	err = nodeproof.ErrUnavailable // Without a secret, only a login is left.
	for _, secret := range nodeproof.Secrets(p.settings) {
		reply, err = p.prove(ctx, addr, secret, string(text))
		if !strings.HasPrefix(reply.Text(), "WRONGPASS ") {
			break
		}
	}
	return reply, err
}

func (p *Port) prove(ctx context.Context, addr, secret, text string) (reply respclient.Value, err error) {
	err = p.cfg.Talk(ctx, addr, p.expectsTLS(), func(c *respclient.Conn) error {
		challenge, err := nodeproof.AskChallenge(c, rand.Text())
		if err != nil {
			return err
		}
		reply, err = c.Do("REDOUBT", "PEER", "PROVE", text, nodeproof.ForMessage.Proof(secret, challenge, text))
		_, err = respclient.Check(reply, err)
		return err
	})
	return reply, err
}

// expectsTLS assumes that the other nodes require TLS if this one does.
func (p *Port) expectsTLS() bool { return p.settings.NodeTLS() || p.settings.Int("port") == 0 }
