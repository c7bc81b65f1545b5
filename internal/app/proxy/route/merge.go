package route

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// merger combines the replies of subrequests into one reply. The caller must pass at least one subrequest, and none
// that has failed.
type merger func([]*subrequest) relay.Reply

func first(subrequests []*subrequest) relay.Reply { return subrequests[0].reply }

var (
	sum   = fold(func(a, b int64) int64 { return a + b })
	least = fold(func(a, b int64) int64 { return min(a, b) })
	most  = fold(func(a, b int64) int64 { return max(a, b) })
)

// fold returns a merger that combines integer replies with combine. Arrays of equal length are combined element by
// element, so the sum of ["a", 1] and ["a", 2] is ["a", 3]. For any other value, the first reply's value is kept.
func fold(combine func(a, b int64) int64) merger {
	return func(subrequests []*subrequest) relay.Reply {
		result := subrequests[0].reply
		for _, e := range subrequests[1:] {
			result = foldPair(result, e.reply, combine)
		}
		return result
	}
}

func foldPair(a, b relay.Reply, combine func(a, b int64) int64) relay.Reply {
	if a[0] == ':' && b[0] == ':' {
		return integer(combine(parseInt(a.Text()), parseInt(b.Text())))
	}
	left, right := a.Elements(), b.Elements()
	if len(left) == 0 || len(left) != len(right) {
		return a
	}
	for i := range left {
		left[i] = foldPair(left[i], right[i], combine)
	}
	return array(left)
}

// concatenate joins replies that are arrays into one array.
func concatenate(subrequests []*subrequest) relay.Reply {
	var length int64
	pieces := [][]byte{nil}
	for _, e := range subrequests {
		header, elements, _ := bytes.Cut(e.reply, []byte("\r\n"))
		length += parseInt(string(header[1:]))
		pieces = append(pieces, elements)
	}
	pieces[0] = fmt.Appendf(nil, "*%d\r\n", length)
	return slices.Concat(pieces...)
}

// anyKey merges the replies to RANDOMKEY. It picks a random one of the replies that name a key. If no shard has a key,
// it returns the first shard's reply, which is then Redis's null.
func anyKey(subrequests []*subrequest) relay.Reply {
	isNull := func(e *subrequest) bool { return e.reply[0] == '_' || e.reply[1] == '-' }
	if keys := slices.DeleteFunc(slices.Clone(subrequests), isNull); len(keys) > 0 {
		return keys[rand.N(len(keys))].reply
	}
	return first(subrequests)
}

// failuresNamedMax is the most failures that one error of outcomeOfWrite lists.
const failuresNamedMax = 16

// outcomeOfWrite returns the reply to a write that was carried out by several subrequests. The error code UNKNOWN says
// that a write may or may not have been applied. A subrequest that has failed in any other way counts as refused, which
// means that it has written nothing. There are three cases:
//
//   - All subrequests have succeeded. Their replies are merged.
//   - All were refused. The application gets the error of the first.
//   - Some have succeeded and others have failed, or one has got UNKNOWN. The write may have been applied in part, so
//     the application gets UNKNOWN, with a list of the failures.
func outcomeOfWrite(subrequests []*subrequest, merge merger) relay.Reply {
	var failures []string
	refused := 0
	for _, e := range subrequests {
		if !e.failed() {
			continue
		}
		if !e.reply.HasCode("UNKNOWN") {
			refused++
		}
		if text := describeFailure(e); len(failures) < failuresNamedMax && !slices.Contains(failures, text) {
			failures = append(failures, text)
		}
	}
	switch {
	case len(failures) == 0:
		return merge(subrequests)
	case refused == len(subrequests):
		return subrequests[0].failure()
	}
	return relay.ErrorReply("UNKNOWN the command may have been applied in part: " + strings.Join(failures, "; "))
}

// describeFailure says at which shard a subrequest has failed, and why. It writes the shard's error code in lower case.
// Some libraries look for codes such as CLUSTERDOWN anywhere in an error, and would send the command again.
func describeFailure(e *subrequest) string {
	code, text, _ := strings.Cut(e.failure().Text(), " ")
	return fmt.Sprintf("it failed at shard %s (%s: %s)", e.id, strings.ToLower(code), text)
}

// parseInt parses a number that a node has written.
func parseInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

func integer(n int64) relay.Reply { return fmt.Appendf(nil, ":%d\r\n", n) }

func array(elements [][]byte) relay.Reply {
	header := fmt.Appendf(nil, "*%d\r\n", len(elements))
	return slices.Concat(append([][]byte{header}, elements...)...)
}
