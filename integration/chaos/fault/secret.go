package fault

import (
	"context"
	"errors"
)

const nextSecret = secret + "-next"

// rotateSecret gives all nodes but one a new masterauth, with the old one as their alternate. That one is killed, so it
// needs new connections in the middle of the rotation.
func rotateSecret(ctx context.Context, f *Fault) (string, error) {
	nodes := f.c.shuffled(f.r)
	last, what := nodes[0], nodes[0].ID+" restarts with only the old secret"
	for _, n := range nodes[1:] {
		if _, err := n.Do("CONFIG", "SET", "masterauth", nextSecret, "masterauth-alternate", secret); err != nil {
			return what, err
		}
		f.onEnd(func() error {
			_, err := n.Do("CONFIG", "SET", "masterauth", secret, "masterauth-alternate", "")
			return err
		})
	}
	last.Kill9()
	return what, errors.Join(last.Launch(), f.c.awaitVoters(ctx))
}
