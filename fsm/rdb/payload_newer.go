package rdb

import "strconv"

// OpenNewerPayload is OpenPayload for the payloads of every Redis up to 8.8 and Valkey up to 9.1, with all their types.
// It refuses later versions, which may give a type another meaning.
func (r *Reader) OpenNewerPayload(b []byte) bool {
	return r.openNewer(b, versionRedis88, versionValkey91)
}

// OpenPayloadV15 is OpenNewerPayload with ShortBackLengths, and with version 15, which is that of Redis 8.10. The types
// that this version has added are unsupported.
func (r *Reader) OpenPayloadV15(b []byte) bool {
	ok := r.openNewer(b, versionRedis810, versionValkey91)
	r.ShortBackLengths = true
	return ok
}

// OpenPayloadV17 is OpenPayloadV15 for Redis up to 8.12 and Valkey up to 9.2. It also reads hashes with templates and
// bitmaps, and can name every type of those servers that is unsupported.
func (r *Reader) OpenPayloadV17(b []byte) bool {
	ok := r.openNewer(b, versionRedis812, versionValkey92)
	r.ShortBackLengths, r.KnowsNewest = true, true
	return ok
}

func (r *Reader) openNewer(b []byte, redisVersionMax, valkeyVersionMax int) bool {
	body, version, ok := splitPayload(b)
	if !ok || !checksumValid(b) {
		return false
	}
	valkey := version >= valkeyVersionMin
	*r = Reader{input: input{buf: body, short: r.short}, version: version, valkey: valkey, newer: true}
	if _, ofModule := PayloadModule(body); ofModule {
		return true // A module's encoding has a version of its own, so that of the server does not matter.
	}
	if valkey {
		return version <= valkeyVersionMax
	}
	return version <= redisVersionMax
}

// Newer reports whether r was opened by OpenNewerPayload. What a decoder has learnt since the cluster level of that
// method may apply only then.
func (r *Reader) Newer() bool { return r.newer }

// newerValue is Value for OpenNewerPayload.
func (r *Reader) newerValue() (Type, error) {
	op := r.byte()
	if op == opKeyMeta && !r.valkey {
		r.skipKeyMeta()
		op = r.byte()
	}
	r.typ = r.typeOf(op)
	switch lacking := r.openValue(); {
	case lacking != "":
		if r.typ == Module {
			skipper{r, 0}.moduleData() // Damage must not be taken for an unknown module.
		}
		r.Unsupported(lacking)
	case r.typ == typeUnknown && r.version > VersionMax:
		r.Unsupported("a value of type " + strconv.Itoa(int(op)))
	case r.typ == typeUnknown:
		r.corrupt("type %d, which version %d does not have", op, r.version)
	}
	return r.typ, r.err
}
