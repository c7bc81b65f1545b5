package provision

import (
	"errors"
	"fmt"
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

// readLines is readLimited for the files that consist of lines, which are all but passwords.
func readLines(path string) (string, error) {
	file, err := readLimited(path)
	if err != nil {
		return "", err
	}
	return file, checkLineEnds(path, file)
}

func checkLineEnds(path, file string) error {
	if err := textfile.CheckLineEnds(textfile.Decode([]byte(file))); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// readTidy is for the files in which blanks around a line mean nothing, which are all but passwords and bundles.
func readTidy(path string) (string, error) {
	file, err := readLines(path)
	if err != nil {
		return "", err
	}
	text := tidy(file)
	if err := textfile.CheckPEM([]byte(text)); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

const byteOrderMark = "\ufeff"

// proxyPassword returns what a proxy reads from its password's file.
func proxyPassword(file string) string { return textfile.Password(textfile.Decode([]byte(file))) }

// proxyPasswordFile returns the file from which a proxy reads a password. A password in a folder of 1.1.0 may itself
// begin with a byte order mark. A proxy drops only the first mark, so such a password gets another in front.
func proxyPasswordFile(password string) string {
	if string(textfile.Decode([]byte(password))) != password {
		return byteOrderMark + password
	}
	return password
}

// issuedToProxy returns the password for which a bundle has a file. Bundles before 1.3.0 lack the further mark of
// proxyPasswordFile, so a single mark belongs to the password.
func issuedToProxy(file string) string {
	file = strings.TrimRight(file, "\r\n")
	if password := strings.TrimPrefix(file, byteOrderMark); proxyPasswordFile(password) == file {
		return password
	}
	return file
}

// decode returns a text in UTF-8 with Unix line ends.
func decode(text string) string {
	return strings.ReplaceAll(string(textfile.Decode([]byte(text))), "\r\n", "\n")
}

// tidy decodes a text, and removes the blanks around each line and the empty lines around the whole.
func tidy(text string) string { return trimEmptyLines(string(textfile.TrimLines([]byte(text)))) }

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
