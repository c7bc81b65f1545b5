package simload

import "strings"

// Scalars returns the texts of the strings, numbers and Booleans in a simtest.Reply.
func Scalars(values []string) (texts []string) {
	for _, v := range values {
		if strings.ContainsRune("+$:#,", rune(v[0])) {
			texts = append(texts, v[1:])
		}
	}
	return texts
}
