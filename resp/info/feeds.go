package info

import (
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// Feeds writes a line for each change feed, and one for each of its groups.
func (t *Text) Feeds(feeds []changefeed.Status) {
	t.Field("feeds", len(feeds))
	for i, f := range feeds {
		t.Field(fmt.Sprint("feed", i), fmt.Sprintf(
			"name=%s,length=%d,bytes=%d,maxbytes=%d,records_added=%d,history_seconds=%d,scanning=%d,refusing=%d,groups=%d,"+
				"group_bytes=%d,max_group_bytes=%d,denied_users=%d",
			f.Name, f.Records, f.Bytes, f.MaxBytes, f.Added, f.HistoryMillis/1000, bit(f.Scanning), bit(f.Refusing),
			len(f.Groups), f.GroupBytes, f.MaxGroupBytes, len(f.Denied)))
		for j, g := range f.Groups {
			t.Field(fmt.Sprint("feed", i, "_group", j), fmt.Sprintf(
				"feed=%s,name=%s,unread=%d,pending=%d,behind_bytes=%d,behind_ms=%d,slow=%d,gap=%d,full=%d",
				f.Name, listValue(g.Name), g.Unread, g.Pending, g.BehindBytes, g.BehindMillis, bit(g.Slow), bit(g.Gap),
				bit(g.Full)))
		}
	}
}

// separators escapes the characters at which clients split a line of INFO.
var separators = strings.NewReplacer(",", `\x2c`, "=", `\x3d`, ":", `\x3a`)

// listValue keeps a name in the form of splitargs.Readable from adding fields to its line.
func listValue(name string) string {
	if strings.ContainsAny(name, ",=:") && name[0] != '"' {
		name = string(splitargs.AppendQuoted(nil, name))
	}
	return separators.Replace(name)
}
