package command

import "bytes"

// Replay decodes replies in RESP and writes them to r. It trusts its input.
func Replay(encoded []byte, r Reply) {
	const lineEndBytes, verbatimPrefixBytes = len("\r\n"), len("txt:")
	for len(encoded) > 0 {
		line, rest, _ := bytes.Cut(encoded[1:], []byte("\r\n"))
		n, _ := ParseInt(line)
		switch kind := encoded[0]; {
		case kind == '_', kind == '$' && n < 0:
			r.Null()
		case kind == '*' && n < 0:
			r.NullArray()
		case kind == '$':
			r.Bulk(rest[:n])
			rest = rest[int(n)+lineEndBytes:]
		case kind == '=':
			r.Verbatim(string(rest[:verbatimPrefixBytes-1]), string(rest[verbatimPrefixBytes:n]))
			rest = rest[int(n)+lineEndBytes:]
		case kind == '+':
			r.Simple(string(line))
		case kind == '-':
			r.Error(string(line))
		case kind == ':':
			r.Int(n)
		case kind == ',':
			r.Decimal(string(line))
		case kind == '(':
			r.BigNumber(string(line))
		case kind == '#':
			r.Bool(line[0] == 't')
		case kind == '*':
			r.Array(int(n))
		case kind == '%':
			r.Map(int(n))
		case kind == '~':
			r.Set(int(n))
		case kind == '>':
			r.Push(int(n))
		}
		encoded = rest
	}
}
