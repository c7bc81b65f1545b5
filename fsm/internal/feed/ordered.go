package feed

import (
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Libraries send XREADGROUP again if its reply is lost. The second call then gets the next batch, while the first stays
// pending unseen. The server cannot tell that from a consumer that reads ahead of its acknowledgements, so a feed's
// definition names the groups that have one reader who does not. In such an ordered group, ">" starts at the oldest
// record that is not acknowledged, which makes the call safe to repeat.

const (
	orderedMax          = 64
	orderedNameBytesMax = 256
)

func (d *definition) isOrdered(group []byte) bool {
	_, found := slices.BinarySearchFunc(d.Ordered, group, slices.Compare)
	return found
}

// cutOrdered applies the option ORDERED or UNORDERED, whose group begins args.
func (d *definition) cutOrdered(option string, args [][]byte) (rest [][]byte, err error) {
	if len(args) == 0 {
		return nil, errors.New("ERR " + option + " needs the name of a group")
	}
	group := args[0]
	d.Ordered = slices.DeleteFunc(slices.Clone(d.Ordered), func(other []byte) bool { return slices.Equal(other, group) })
	if option == "UNORDERED" {
		return args[1:], nil
	}
	if len(d.Ordered) == orderedMax || len(group) > orderedNameBytesMax {
		return nil, fmt.Errorf("ERR a feed has up to %d ordered groups, with names of up to %d bytes", orderedMax, orderedNameBytesMax)
	}
	d.Ordered = append(d.Ordered, append([]byte{}, group...))
	slices.SortStableFunc(d.Ordered, slices.Compare)
	return args[1:], nil
}

// groupOptions returns the group of a call of XREADGROUP, and whether it has NOACK.
func (r reading) groupOptions() (group []byte, noAck bool) {
	for i := 1; i < r.at && !command.IsWord(r.args[i], "streams"); i++ {
		if command.IsWord(r.args[i], "group") && i+2 < r.at {
			group = r.args[i+1]
			i += 2
		} else if command.IsWord(r.args[i], "noack") {
			noAck = true
		}
	}
	return group, noAck
}

func (r reading) checkGroupRead() string {
	group, noAck := r.groupOptions()
	if noAck && r.isOrdered(group) {
		return "ERR an ordered group cannot be read with NOACK, because a lost reply would lose its records"
	}
	return r.checkGroup(group)
}

// rewindIfOrdered precedes XREADGROUP. It takes an ordered group back to before its oldest pending record, whichever
// consumer has that. It must run in the keyspace of the feeds.
func (s *Set) rewindIfOrdered(r reading) {
	name, _ := r.groupOptions()
	g := r.stream.Group(name)
	wantsNew := string(r.args[r.at+r.count]) == ">"
	if !r.tx.Write || !wantsNew || g == nil || !r.isOrdered(name) || position(g) == g.LastDelivered {
		return
	}
	st := engine.Writable(r.tx, s.stream(r.feed), store.NewStream)
	g = st.WritableGroup(st.Group(name))
	acknowledged := position(g)
	if g.EntriesRead != store.ReadUnknown {
		oldest, _ := acknowledged.Next()
		again := st.Log.Count(oldest, g.LastDelivered, st.Size())
		g.EntriesRead = max(g.EntriesRead-int64(again), store.ReadUnknown)
	}
	g.LastDelivered = acknowledged
	r.tx.StoreUnwatched(s.item(r.feed), st)
}
