package encode

import (
	"encoding/json"
	"testing"
	"unicode/utf8"
)

func TestEveryByteSurvivesAtEveryPosition(t *testing.T) {
	var e Encoder
	for c := range 256 {
		for at := range 18 {
			text := []byte("abcdefghijklmnopqr")
			text[at] = byte(c)
			v, _ := e.run(100, func() { e.out.text(string(text)) })
			var plain string
			var decoded []byte
			var err error
			if v.Base64 {
				err = json.Unmarshal(v.Data, &decoded)
			} else {
				err = json.Unmarshal(v.Data, &plain)
			}
			if err != nil || plain+string(decoded) != string(text) || v.Base64 == utf8.Valid(text) {
				t.Fatalf("%q became %s: %v", text, v.Data, err)
			}
		}
	}
}
