package content

import "github.com/redoubtdb/redoubt/fsm/rdb"

// bitmapType is a compressed bitmap of Redis 8.12, which an import turns into a string.
const bitmapType = "bitmap"

// readBitmap is readString for such a bitmap. No command but DUMP shows its length.
func readBitmap(r *reading) {
	r.ask(func(v reply) {
		var in rdb.Reader
		if !in.OpenPayloadV17([]byte(v.Str)) {
			r.Err = errPayload
			return
		}
		if t, _ := in.Value(); t != rdb.Bitmap || in.Err() != nil {
			r.Err = errPayload
			return
		}
		_, _, pieces := in.String()
		var page []byte
		for piece := range pieces {
			for page = append(page, piece...); len(page) >= pageBytes; page = page[pageBytes:] {
				r.addPage(string(page[:pageBytes]))
			}
		}
		r.addPage(string(page))
		if in.Err() != nil {
			r.Err = errPayload
		}
	}, "DUMP", r.key)
}
