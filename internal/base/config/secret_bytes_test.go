package config

import (
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The expected values in this file are those of release 1.2.0. A node that derives another secret from the same file is
// shut out of its cluster after an upgrade, so they must never change.

func TestSecretOfAWholeFileNeverChanges(t *testing.T) {
	for _, c := range []struct{ file, inDir, ofVariable string }{
		{"pw", "pw", "pw"},
		{"pw\n", "pw\n", "pw"},
		{"pw\r\n", "pw\r\n", "pw"},
		{" pw \n\n", " pw \n\n", " pw "},
		{"pw\r", "pw\n", "pw"},
		{"a\rb", "a\nb", "a\nb"},
		{"a\rb\n", "a\rb\n", "a\rb"},
		{"\xe9\x00\xff\xc3", "\xe9\x00\xff\xc3", "\xe9\x00\xff\xc3"},
		{"\xff", "\xff", "\xff"},
		{"\xef\xbb", "\xef\xbb", "\xef\xbb"},
		{"\ufeffpw\r\n", "pw\r\n", "pw"},
		{"\ufeff\xe9\xff\n", "\xe9\xff\n", "\xe9\xff"},
		{"\ufeff\ufeffpw", "\ufeffpw", "\ufeffpw"},
		{"\ufeff\xff\xfep\x00", "\xff\xfep\x00", "\xff\xfep\x00"},
		{"p\x00w\x00", "p\x00w\x00", "p\x00w\x00"},
		{"\xff\xfep\x00\xe9\x00\r\x00\n\x00", "pé\r\n", "pé"},
		{"\xfe\xff\x00p\xd8\x3d\xde\x00\x00\r", "p😀\n", "p😀"},
		{"\xff\xfe\xff\xfep\x00", "\ufeffp", "\ufeffp"},
		{"\xff\xfep\x00w\x00\n", "pw", "pw"},
		{"\xfe\xff\xd8\x3d\x00p\xde\x00\x00w\xd8\x3d", "\ufffdp\ufffdw\ufffd", "\ufffdp\ufffdw\ufffd"},
	} {
		dir := t.TempDir()
		t.Setenv("REDOUBT_REQUIREPASS_FILE", testenv.WriteFile(t, filepath.Join(dir, "masterauth"), c.file))
		cfg := New()
		testenv.Must(t, applyArgs(t, cfg, "--config-dir", dir))
		if got := cfg.String("masterauth"); got != c.inDir {
			t.Errorf("%q in config-dir gives %q, want %q", c.file, got, c.inDir)
		}
		if got := cfg.String("requirepass"); got != c.ofVariable {
			t.Errorf("%q as the file of a variable gives %q, want %q", c.file, got, c.ofVariable)
		}
	}
}

func TestSecretOfALineNeverChanges(t *testing.T) {
	wide := func(ascii string) (text string) {
		for _, c := range ascii {
			text += string(c) + "\x00"
		}
		return text
	}
	for file, want := range map[string]string{
		"requirepass pw\r":                                  "pw",
		"requirepass \"a\rb\"\n":                            "a\rb",
		"requirepass \xe9\xff\r\n":                          "\xe9\xff",
		"\ufeffrequirepass \xe9\xff\r\n":                    "\xe9\xff",
		"\ufeffrequirepass \ufeffpw":                        "\ufeffpw",
		"\xff\xfe" + wide("requirepass p") + "\xe9\x00":     "pé",
		"\xff\xfe" + wide("requirepass pw") + "\n":          "pw",
		"\xff\xfe" + wide("#\r\nrequirepass pw\r\n") + "\n": "pw",
	} {
		included := testenv.WriteFile(t, filepath.Join(t.TempDir(), "included"), file)
		for _, conf := range []string{file, "include " + included} {
			if got := load(t, conf).String("requirepass"); got != want {
				t.Errorf("%q as %q gives %q, want %q", file, conf, got, want)
			}
		}
	}
}
