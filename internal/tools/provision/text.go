package provision

import (
	"errors"
	"io"
	"os"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// Files reach Init and Install through Windows editors, git and the user data of clouds. The functions here undo that
// with package textfile, as the server does for its own files.

// readLimited returns a file byte for byte.
func readLimited(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, bundleBytesMax+1))
	if len(data) > bundleBytesMax {
		return "", errors.New(path + " is larger than 1 MiB")
	}
	return string(data), err
}

// readTidy is for the files in which blanks around a line mean nothing, which are all but passwords and bundles.
func readTidy(path string) (string, error) {
	text, err := readLimited(path)
	return tidy(text), err
}

// decode returns a text in UTF-8 with Unix line ends.
func decode(text string) string {
	return strings.ReplaceAll(string(textfile.Decode([]byte(text))), "\r\n", "\n")
}

// tidy decodes a text, and removes the blanks around each line and the empty lines around the whole.
func tidy(text string) string { return trimEmptyLines(string(textfile.PEM([]byte(text)))) }

// trimEmptyLines returns a text that ends with one line break, or "".
func trimEmptyLines(text string) string {
	if text = strings.Trim(text, "\n"); text == "" {
		return ""
	}
	return text + "\n"
}

// activeLines returns the lines that are neither empty nor comments.
func activeLines(text string) (lines []string) {
	for line := range strings.Lines(tidy(text)) {
		if line != "\n" && line[0] != '#' {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

func trimEach(words []string) (trimmed []string) {
	for _, word := range words {
		trimmed = append(trimmed, strings.TrimSpace(word))
	}
	return trimmed
}
