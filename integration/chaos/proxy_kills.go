package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

// A proxy lives long enough to see several faults of the nodes.
const proxyLifeMin, proxyLifeMax = 10 * time.Second, 40 * time.Second

// tendAndKill replaces the proxy now and then, whatever is happening to the nodes. Every other successor has only the
// remembered members to go by.
func (s *sidecar) tendAndKill(ctx context.Context, random *rand.Rand) {
	for onlyMemory := true; ; onlyMemory = !onlyMemory {
		life, cancel := context.WithTimeout(ctx, proxyLifeMin+time.Duration(random.Int64N(int64(proxyLifeMax-proxyLifeMin))))
		s.tend(life)
		cancel()
		if ctx.Err() != nil {
			return
		}
		if len(s.currentNodes()) > 0 {
			s.err = errors.Join(s.err, s.program.Do(func() { s.kill(ctx, onlyMemory) }))
		}
	}
}

// kill starts the successor first. Its new address tells the clients that the end of their connections proves nothing.
func (s *sidecar) kill(ctx context.Context, onlyMemory bool) {
	victim := s.proxy.Load()
	if !onlyMemory || !s.startFromMemory(ctx) {
		s.start()
	}
	s.examine(victim)
	s.logf("killed after %d batches", victim.Metric("batches_total"))
	victim.Kill9()
}
