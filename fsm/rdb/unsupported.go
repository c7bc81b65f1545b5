package rdb

// openValue reads what precedes the data of the current value. It describes the value if there is no type for it, and
// otherwise returns "".
func (r *Reader) openValue() (lacking string) {
	switch r.typ {
	case Module, moduleOld:
		if !r.openModule() {
			return "a value of the module type " + r.module.Name()
		}
	case Bitmap:
		if r.scratch.bitmapBytes = r.number(); r.scratch.bitmapBytes > TextBytesMax {
			return "a bitmap of more than 512 MiB"
		}
	case array:
		return "an array"
	case setExpiring, setExpiringPack:
		return "a set with expiring members"
	case pathHash:
		return "a path hash"
	case cronJob:
		return "a cron job of KeyDB"
	}
	return ""
}

// Valkey can compress a file as a whole, which then begins with an envelope in place of the header. The caller
// must decompress such a file.
const (
	magicCompressed = "VCS"

	compressedAdvice = "Valkey's compression of the whole file, as with \"rdbcompression lz4\". On the source, set " +
		"rdbcompression to yes, and have it write the file again"
)
