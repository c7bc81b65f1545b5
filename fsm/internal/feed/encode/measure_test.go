package encode

import "testing"

// A wrong length would break the framing of a reply.
func TestEveryByteIsMeasuredAsItIsWritten(t *testing.T) {
	for c := range 256 {
		for _, base64 := range []bool{false, true} {
			written, measured := writer{limit: 100, base64: base64}, writer{limit: 100, base64: base64, measures: true}
			for _, w := range []*writer{&written, &measured} {
				w.raw("[")
				w.element("é" + string([]byte{byte(c)}))
				w.element("")
				w.raw("]")
			}
			n := measured.measured + len(measured.buf)
			if measured.notText != written.notText || (!written.notText && n != len(written.buf)) {
				t.Errorf("%s is measured as %d bytes", written.buf, n)
			}
		}
	}
}
