// Package seriesrules reads the compaction rules of a running Redis or Redoubt, for the tools that must know whether
// those work with shards (ADR 69). Its connections speak RESP2.
package seriesrules

import (
	"context"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Remedy says what to do about a rule across slots.
const Remedy = `RENAME the destination so that it has the source as its hash tag, as in "temp" and "{temp}:hourly"`

// Crosses reports whether shards cannot have a rule.
func Crosses(source, destination string) bool {
	return slots.Of([]byte(source)) != slots.Of([]byte(destination))
}

// Scan passes the keys of the selected database to take, some at a time. options are further ones of SCAN.
func Scan(ctx context.Context, conn *respclient.Conn, take func(keys []string) error, options ...string) error {
	for cursor := "0"; ctx.Err() == nil; {
		v, err := respclient.Check(conn.Do(append([]string{"SCAN", cursor, "COUNT", "1000"}, options...)...))
		if err != nil {
			return fmt.Errorf("SCAN: %w", err)
		}
		if len(v.Elems) != 2 {
			return fmt.Errorf("SCAN: %w", respclient.ErrProtocol)
		}
		cursor = v.Elems[0].Str
		if err := take(v.Elems[1].Strings()); err != nil || cursor == "0" {
			return err
		}
	}
	return ctx.Err()
}

// AskEach sends a command for each key in one pipeline.
func AskEach(conn *respclient.Conn, command string, keys []string) ([]respclient.Value, error) {
	var buf []byte
	for _, key := range keys {
		buf = respclient.AppendCommand(buf, command, key)
	}
	replies, err := make([]respclient.Value, len(keys)), conn.SendRaw(buf)
	for i := 0; i < len(keys) && err == nil; i++ {
		replies[i], err = conn.Receive()
	}
	return replies, err
}

// ParseLinks reads a reply of TS.INFO. A key that is no longer a series has no links.
func ParseLinks(info respclient.Value) (links seriesinfo.Links, _ error) {
	if info.IsError() && !errcode.OfValue(info).Is(errcode.NoSuchSeries) {
		return links, fmt.Errorf("TS.INFO: %w", respclient.ReplyError(info.Str))
	}
	for i := 0; i+1 < len(info.Elems); i += 2 {
		switch name, value := info.Elems[i].Str, info.Elems[i+1]; {
		case name == "sourceKey" && !value.IsNull():
			links.Source = &value.Str
		case name == "rules":
			for _, rule := range value.Elems {
				var fields [4]respclient.Value
				copy(fields[:], rule.Elems)
				links.Rules = append(links.Rules, seriesinfo.Rule{
					Destination: fields[0].Str, Duration: fields[1].Int, Aggregation: fields[2].Str, Alignment: fields[3].Int,
				})
			}
		}
	}
	return links, nil
}

// FindCrossing reports each rule of the selected database that crosses slots.
func FindCrossing(ctx context.Context, conn *respclient.Conn, report func(source, destination string)) error {
	return Scan(ctx, conn, func(keys []string) error {
		replies, err := AskEach(conn, "TS.INFO", keys)
		for i := 0; i < len(keys) && err == nil; i++ {
			var links seriesinfo.Links
			links, err = ParseLinks(replies[i])
			for _, rule := range links.Rules {
				if Crosses(keys[i], rule.Destination) {
					report(keys[i], rule.Destination)
				}
			}
		}
		return err
	}, "TYPE", seriesinfo.TypeName)
}
