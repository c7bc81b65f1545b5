package retry

import "github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"

// redirectsMax ends the round trip between nodes that name each other.
const redirectsMax = 5

// Follow calls send for addr, and then for each server that its error redirects to. A redirected command was not
// applied, so this is safe for any write. If the redirects do not end, the last one is returned, which may pass.
func Follow(addr string, send func(to errcode.Redirect) error) error {
	to := errcode.Redirect{Addr: addr}
	for redirects := 0; ; redirects++ {
		err := send(to)
		next, redirected := errcode.Of(err).Redirect(to.Addr)
		if !redirected || redirects == redirectsMax {
			return err
		}
		to = next
	}
}
