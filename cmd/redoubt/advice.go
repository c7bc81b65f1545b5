package main

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Nodes and tools advise commands, as in "run redoubt cluster remove n3", without knowing how the reader reaches the
// cluster. As it stands, such a command would go to 127.0.0.1 without TLS. So the connection flags that were typed are
// added to it on its way out. A password never is.

var (
	// adviceStart matches a command that a message advises, up to the words that may name it. A command that is only
	// spoken of, as in "but redoubt restore keeps those", lacks such a lead-in.
	adviceStart = regexp.MustCompile(`(?:["(\x60]|: |\b(?:[Rr]un|with|see|Otherwise) |[.;] )((?:sudo (?:-u \S+ )?)?(redoubt(?: [a-z][a-z-]*){1,3}))`)
	// adviceWords matches what follows a command's name, up to the punctuation that ends the command.
	adviceWords = regexp.MustCompile(`^(?:'[^'\n]*'|[,.:][^\s"\x60]|[^\n"\x60(),.:;'])*`)
	// prose matches a word with which the sentence goes on after a command.
	prose = regexp.MustCompile(` (?:to|or|and|on|at|if|once|first|again|every|without|says|shows|lists|aborts|can|keeps)(?: |$)`)
)

const sudo = "sudo "

// advice is a command within a message.
type advice struct {
	cmd *cobra.Command
	// args are the words after the command's name. start and end are the offsets of the whole command.
	args       []string
	start, end int
}

func findAdvice(root *cobra.Command, text string) (all []advice) {
	for _, match := range adviceStart.FindAllStringSubmatchIndex(text, -1) {
		start, program := match[2], match[4]
		cmd, _, _ := root.Find(strings.Fields(text[program:match[5]])[1:])
		rest, isNamed := strings.CutPrefix(text[program:], cmd.CommandPath())
		isUsage := strings.HasSuffix(text[:start], usageLeadIn)
		if !isNamed || isUsage || len(all) > 0 && start < all[len(all)-1].end {
			continue
		}
		args := adviceWords.FindString(rest)
		if at := prose.FindStringIndex(args); at != nil && strings.Count(args[:at[0]], "'")%2 == 0 {
			args = args[:at[0]]
		}
		args = strings.TrimRight(args, " ")
		all = append(all, advice{cmd, strings.Fields(args), start, len(text) - len(rest) + len(args)})
	}
	return all
}

// isForThisCluster is false for advice that is about another node, folder or server than the one that was asked.
func (a advice) isForThisCluster() bool {
	switch a.cmd.Name() {
	case "recover", "abandon", "join":
		return false
	case "import":
		return slices.Contains(a.args, "--stop") || slices.Contains(a.args, "--cut-over")
	}
	return a.cmd.Flag("addr") != nil
}

// completeAdvice returns a message whose commands reach the cluster in the way that ran has.
func completeAdvice(ran *cobra.Command, text string) string {
	if ran.Flag("addr") == nil || !strings.Contains(text, "redoubt ") {
		return text
	}
	for _, a := range slices.Backward(findAdvice(ran.Root(), text)) {
		if slices.Contains(a.args, "--config") { // It runs on a node's machine, and has all that it needs there.
			continue
		}
		command := withReachableAddr(ran, text[a.start:a.end])
		if a.isForThisCluster() {
			command += typedConnection(ran, a)
			if ran.Flags().Changed("config") && os.Getenv("SUDO_USER") != "" { // Ordinary users cannot read a node's file.
				command = sudo + strings.TrimPrefix(command, sudo)
			}
		}
		text = text[:a.start] + command + text[a.end:]
	}
	return text
}

// withReachableAddr puts a node's TLS port in the place of the plain one that it announces, if ran uses TLS.
func withReachableAddr(ran *cobra.Command, command string) string {
	typed, ok := ran.Flag("addr").Value.(addrFlag)
	_, after, hasAddr := strings.Cut(command, " --addr ")
	if !ok || !hasAddr {
		return command
	}
	word, _, _ := strings.Cut(after, " ")
	addr := strings.Trim(word, "'")
	return strings.Replace(command, " --addr "+word, " --addr "+strings.Replace(word, addr, typed.admin.Options.Route(addr), 1), 1)
}

// typedConnection returns the connection flags of ran that an advised command takes and does not have.
func typedConnection(ran *cobra.Command, a advice) (flags string) {
	for _, name := range []string{"config", "addr", "tls", "sni", "cacert", "cacertdir", "cert", "key", "user"} {
		typed := ran.Flag(name)
		if typed == nil || !typed.Changed || a.cmd.Flag(name) == nil || slices.Contains(a.args, "--"+name) {
			continue
		}
		value := typed.Value.String()
		if addr, ok := typed.Value.(addrFlag); ok { // The flag has only the address that was chosen from a list.
			value = strings.Join(addr.admin.Options.Given, ",")
		}
		switch {
		case name == "tls" && value == "true":
			flags += " --tls"
		case name != "tls" && value != "":
			flags += " --" + name + " " + terminal.ShellQuote(value)
		}
	}
	return flags
}

// wrapAdvice is wrap for a message that may advise commands. Each of them stays on one line, so that it can be pasted.
func wrapAdvice(b *strings.Builder, ran *cobra.Command, text string, indent int) {
	text = completeAdvice(ran, text)
	column, done := indent, 0
	for _, a := range findAdvice(ran.Root(), text) {
		// The quotes and the punctuation around a command go with it.
		start := max(strings.LastIndexByte(text[:a.start], ' ')+1, done)
		end := a.end + strings.IndexByte(text[a.end:]+" ", ' ')
		column = wrap(b, text[done:start], column, indent)
		column = wrapWord(b, text[start:end], column, indent)
		done = end
	}
	wrap(b, text[done:], column, indent)
}

// adviceOutput returns the output of a command. It completes the advice of the commands that report on a cluster. Other
// commands may print keys and values, which must stay as they are.
func adviceOutput(cmd *cobra.Command) io.Writer {
	path := cmd.CommandPath()
	if !strings.HasPrefix(path, "redoubt cluster ") || strings.HasPrefix(path, "redoubt cluster config") {
		return cmd.OutOrStdout()
	}
	return adviceWriter{cmd}
}

// adviceWriter expects each message in a single write.
type adviceWriter struct{ cmd *cobra.Command }

func (w adviceWriter) Write(p []byte) (int, error) {
	_, err := io.WriteString(w.cmd.OutOrStdout(), completeAdvice(w.cmd, string(p)))
	return len(p), err
}
