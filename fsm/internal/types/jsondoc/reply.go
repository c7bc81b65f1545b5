package jsondoc

import (
	"cmp"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// printText leaves what print has printed in q.printer.Buf. That is charged as it grows, because the options of
// JSON.GET and overlapping matches can make it far longer than the document.
func (q *request) printText(f jsonval.Format, print func(p *jsonval.Printer) error) error {
	p := &q.printer
	p.Format, p.Limit, p.Full = f, portionBytes, q.onFull
	if err := cmp.Or(print(p), q.printErr); err != nil {
		return err
	}
	return q.work(min(len(p.Buf), portionBytes) / stepBytes)
}

func (q *request) replyText(f jsonval.Format, print func(p *jsonval.Printer) error) error {
	err := q.printText(f, print)
	if err == nil {
		q.r.Bulk(q.printer.Buf)
	}
	return err
}

// extendText raises the limit of the printer if the call can afford that.
func (q *request) extendText(p *jsonval.Printer) bool {
	more := len(p.Buf) + len(p.Buf)/4 - p.Limit
	p.Limit += more
	if len(p.Buf) > store.StringBytesMax {
		q.printErr = errReplySize
	} else if q.printErr = q.work(more / stepBytes); q.printErr == nil {
		q.printErr = q.borrow(2 * more) // The reply is a copy.
	}
	return q.printErr == nil
}

// printMatches prints an array of the matches, or only the first.
func (q *request) printMatches(p *jsonval.Printer, legacy bool) error {
	if legacy {
		if len(q.matches) == 0 {
			return errNoPath
		}
		p.Value(q.matches[0].Value)
		return nil
	}
	p.Open(jsonval.Array)
	for i := range q.matches {
		p.Next(i)
		p.Value(q.matches[i].Value)
	}
	p.Close(jsonval.Array, len(q.matches))
	return nil
}

// replyValue replies with the text of a value whose size has been charged for.
func (q *request) replyValue(v jsonval.Value) {
	if q.r != command.Discard {
		q.printer.Buf = v.AppendText(q.printer.Buf[:0])
		q.r.Bulk(q.printer.Buf)
	}
}

// replyScalar writes a value other than a container as the type of RESP that matches it.
func (q *request) replyScalar(v jsonval.Value) {
	switch v.Kind() {
	case jsonval.Bool:
		q.r.Bool(v.Bool())
	case jsonval.String:
		q.r.BulkString(v.Str())
	case jsonval.Int, jsonval.Float:
		if n, ok := v.Int(); ok {
			q.r.Int(n)
		} else {
			q.r.Decimal(strings.TrimSuffix(v.String(), ".0"))
		}
	default:
		q.r.Null()
	}
}

// replyFormat is the option FORMAT of JSON.GET and JSON.ARRPOP.
type replyFormat uint8

const (
	formatString  replyFormat = iota // one text
	formatStrings                    // a text for each value
	formatExpand1                    // types of RESP3 for scalars, and texts for containers
	formatExpand                     // types of RESP3 throughout
)

const errReplyFormat replyError = "ERR wrong reply format"

// parseReplyFormat accepts the formats that expand, and plain.
func parseReplyFormat(arg []byte, plain replyFormat) (replyFormat, error) {
	for f, name := range [...]string{"string", "strings", "expand1", "expand"} {
		if f := replyFormat(f); engine.IsOption(arg, name) && (f == plain || f >= formatExpand1) {
			return f, nil
		}
	}
	return 0, errReplyFormat
}

func (q *request) replyExpanded(v jsonval.Value, f replyFormat) {
	switch {
	case f < formatExpand1 || f == formatExpand1 && v.IsContainer():
		q.replyValue(v)
	case !v.IsContainer():
		q.replyScalar(v)
	case v.Kind() == jsonval.Array:
		q.r.Array(v.Len())
		for _, child := range v.All() {
			q.replyExpanded(child, f)
		}
	default:
		q.r.Map(v.Len())
		for name, child := range v.All() {
			q.r.BulkString(name)
			q.replyExpanded(child, f)
		}
	}
}

// replyRESP writes a value as JSON.RESP does.
func (q *request) replyRESP(v jsonval.Value) {
	switch v.Kind() {
	case jsonval.Bool:
		q.r.Simple(v.String())
	case jsonval.Array:
		q.r.Array(1 + v.Len())
		q.r.Simple("[")
	case jsonval.Object:
		q.r.Array(1 + 2*v.Len())
		q.r.Simple("{")
	default:
		q.replyScalar(v)
	}
	for name, child := range v.All() {
		if v.Kind() == jsonval.Object {
			q.r.BulkString(name)
		}
		q.replyRESP(child)
	}
}
