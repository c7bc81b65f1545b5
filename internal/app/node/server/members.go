package server

import (
	"context"

	"github.com/redoubtdb/redoubt/internal/app/node/rollcall"
)

// startRollCalls lets the commands of the standalone port reach the other members, and answers theirs.
func (b *backend) startRollCalls() {
	b.rollCalls = rollcall.New(rollcall.Config{
		Peers: b.s.transport, Others: b.Node.OtherMembers, Answer: b.s.resp.AnswerMember,
	})
	b.s.spawn(b.rollCalls.Run)
}

// EachMember implements resp.Backend.
func (b *backend) EachMember(ctx context.Context, talk func(ask func(question []byte) ([]byte, error))) {
	b.rollCalls.Each(ctx, talk)
}
