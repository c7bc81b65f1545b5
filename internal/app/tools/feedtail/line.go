package feedtail

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/app/tools/feedtail/follow"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// line is a record as it is printed. Bytes that are not UTF-8 move to a member of another name, so that a program which
// does not expect them cannot take their base64 for text.
type line struct {
	ID          follow.ID       `json:"id"`
	Shard       string          `json:"shard,omitempty"`
	Op          string          `json:"op"`
	DB          int64           `json:"db"`
	Key         any             `json:"key,omitempty"`
	KeyBase64   []byte          `json:"key_base64,omitempty"`
	Type        string          `json:"type,omitempty"`
	Value       any             `json:"value,omitempty"`
	ValueBase64 []byte          `json:"value_base64,omitempty"`
	Old         any             `json:"old,omitempty"`
	OldBase64   []byte          `json:"old_base64,omitempty"`
	Expires     int64           `json:"expires"`
	Cause       string          `json:"cause"`
	Left        int64           `json:"left"`
	Epoch       int64           `json:"epoch"`
	Extra       json.RawMessage `json:"extra,omitempty"`
}

// printLines writes all lines at once.
func printLines(out io.Writer, records []follow.Record) error {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	for _, r := range records {
		if err := encoder.Encode(lineOf(r)); err != nil {
			return fmt.Errorf("record %s: %w", r.ID, err)
		}
	}
	_, err := text.WriteTo(out)
	return err
}

func lineOf(r follow.Record) line {
	l := line{
		ID: r.ID, Shard: r.Shard, Op: r.Op, DB: r.DB, Type: r.Type, Expires: r.Expires, Cause: r.Cause, Left: r.Left,
		Epoch: r.Epoch, Extra: json.RawMessage(r.Extra),
	}
	if r.Type != "" { // The record is about a key, whose name may be empty.
		l.Key, l.KeyBase64 = render(r.Key, "string")
	}
	if r.Op == changefeed.OpPut && !r.NoValues {
		l.Value, l.ValueBase64 = render(r.Value, r.Type)
	} else if r.Value != "" {
		l.Value, l.ValueBase64 = render(r.Value, typeJSON)
	}
	if r.Old != "" {
		var extra struct {
			OldType string `json:"old_type"`
		}
		_ = json.Unmarshal(l.Extra, &extra) // It is mostly empty.
		l.Old, l.OldBase64 = render(r.Old, cmp.Or(extra.OldType, r.Type))
	}
	return l
}

// typeJSON is the reply of TYPE for a document.
const typeJSON = "ReJSON-RL"

// render returns a value of a type as JSON, or else as bytes.
func render(value, kind string) (asJSON any, asBytes []byte) {
	if utf8.ValidString(value) {
		switch kind {
		case "string":
			return value, nil
		case "hash", "zset", "set", "list", "stream", typeJSON:
			return json.RawMessage(value), nil
		}
	}
	return nil, []byte(value)
}
