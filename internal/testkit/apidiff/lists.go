package main

import (
	"slices"
	"strings"
)

// listedNames parses a list that has one name on each line. A comment runs from "#" to the end of its line.
func listedNames(list string) (names []string) {
	for line := range strings.Lines(list) {
		text, _, _ := strings.Cut(line, "#")
		if name := strings.TrimSpace(text); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// checkBreaks returns the differences between the result of compare and a list of the names that are known to break. A
// name that works again must leave the list, or it could break once more unnoticed.
func checkBreaks(breaks []string, list string) (problems []string) {
	listed := listedNames(list)
	broken := make(map[string]bool)
	for _, text := range breaks {
		name, _, _ := strings.Cut(text, ": ")
		broken[name] = true
		if !slices.Contains(listed, name) {
			problems = append(problems, text)
		}
	}
	for _, name := range listed {
		if !broken[name] {
			problems = append(problems, name+": is listed as broken, but is not, so take it off the list")
		}
	}
	return problems
}
