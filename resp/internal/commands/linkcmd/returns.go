package linkcmd

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// putBackTimeout is how long RETURN waits for its put-backs. The proxy then asks again, perhaps at another node.
const putBackTimeout = 2 * time.Second

// takeReturns executes RETURN. Each triple names a batch that the proxy has given up, and the first position whose
// reply has reached no client. RETURN closes those batches, and puts back what they have popped from that position on.
// It can be repeated.
//
// The reply has two numbers for each batch: how many of its units have run, or -1 if the link no longer tells, and how
// many of their replies this node lacks, so that it could not put their elements back.
func (e Env) takeReturns(w *wire.Writer, triples [][]byte) {
	if !e.hasLinks() {
		w.Error(errBehind)
		return
	}
	user, p := e.Session.Account.User.Name, command.NewProposal(command.Discard)
	var batches []link.Step
	for triple := range slices.Chunk(triples, 3) {
		from := link.Step{Link: positive(triple[0]), Batch: positive(triple[1]), Position: positive(triple[2]), User: []byte(user)}
		if from.Link == 0 || from.Batch == 0 || from.Position == 0 && string(triple[2]) != "0" || p.Units == link.FencesMax {
			w.Error(command.ErrNotInteger)
			return
		}
		batches = append(batches, from)
		p.AddCall(0, link.SettleCall(user, from.Link, from.Batch))
	}
	if text := e.commit(p); text != "" {
		w.Error(text)
		return
	}
	var all []receipt.Receipt
	var counts []int
	for _, from := range batches {
		pops, ran, lost := e.Backend.SettledPops(from)
		all, counts = append(all, pops...), append(counts, ran, lost)
	}
	if !e.putBack(all) {
		w.Error("TRYAGAIN the popped elements have not been put back yet")
		return
	}
	w.Array(len(counts))
	for _, n := range counts {
		w.Int(int64(n))
	}
}

// putBack reports whether the log has decided on the pops.
func (e Env) putBack(pops []receipt.Receipt) bool {
	if len(pops) == 0 {
		return true
	}
	slices.SortFunc(pops, func(a, b receipt.Receipt) int { return cmp.Compare(a.Number, b.Number) })
	select {
	case err := <-e.Backend.PutBack(pops...):
		return err == nil || errors.Is(err, command.ErrTooLarge) // Asking again would block the proxy's writes for ever.
	case <-time.After(putBackTimeout):
		return false
	}
}
