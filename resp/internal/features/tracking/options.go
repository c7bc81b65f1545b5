package tracking

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Options holds the arguments of CLIENT TRACKING.
type Options struct {
	Redirect                     Conn
	Bcast, OptIn, OptOut, NoLoop bool
	Prefixes                     []string
}

// A connection's prefixes are limited in number and total size, because they are compared pairwise.
const (
	prefixesMax    = 1024
	prefixBytesMax = 1 << 20
)

// added returns the prefixes to register. BCAST without a prefix matches all keys.
func (o *Options) added() []string {
	if o.Bcast && len(o.Prefixes) == 0 {
		return []string{""}
	}
	return o.Prefixes
}

// Check returns the error for options that conflict with each other or with the current ones, which may be nil.
func (o *Options) Check(is *Client) string {
	switch {
	case !o.Bcast && len(o.Prefixes) > 0:
		return "ERR PREFIX option requires BCAST mode to be enabled"
	case is != nil && is.Bcast != o.Bcast:
		return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode."
	case o.Bcast && (o.OptIn || o.OptOut):
		return "ERR OPTIN and OPTOUT are not compatible with BCAST"
	case o.OptIn && o.OptOut:
		return "ERR You can't specify both OPTIN mode and OPTOUT mode"
	case is != nil && (o.OptIn && is.OptOut || o.OptOut && is.OptIn):
		return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode."
	}
	return o.checkPrefixes(is)
}

func (o *Options) checkPrefixes(is *Client) string {
	var had []string
	count, bytes := len(o.Prefixes), 0
	if is != nil {
		had = slices.Sorted(maps.Keys(is.prefixes))
		count, bytes = count+len(had), is.prefixBytes
	}
	for _, p := range o.Prefixes {
		bytes += len(p)
	}
	if count > prefixesMax || bytes > prefixBytesMax {
		return fmt.Sprintf("ERR a connection may have at most %d prefixes with %d bytes in total", prefixesMax, prefixBytesMax)
	}
	for i, p := range o.Prefixes {
		if at := slices.IndexFunc(had, func(h string) bool { return overlap(p, h) }); at >= 0 {
			return "ERR Prefix '" + p + "' overlaps with an existing prefix '" + had[at] + "'." + prefixesApart
		}
		for _, other := range o.Prefixes[i+1:] {
			if overlap(p, other) {
				return "ERR Prefix '" + p + "' overlaps with another provided prefix '" + other + "'." + prefixesApart
			}
		}
	}
	return ""
}

const prefixesApart = " Prefixes for a single client must not overlap."

func overlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }
