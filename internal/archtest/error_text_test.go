package archtest

import (
	"go/ast"
	"go/token"
	"path"
	"regexp"
	"slices"
	"testing"
)

// textReaders may match the text of errors.
var textReaders = []string{
	"internal/app/clusterclient/errcode",
	"internal/app/clusterclient/mismatch.go", // crypto/tls has no type for an alert that it receives.
}

var (
	textMatchers = regexp.MustCompile(`^(Contains|HasPrefix|HasSuffix|Cut|CutPrefix|CutSuffix|Fields|Index|EqualFold)$`)
	errorCode    = regexp.MustCompile(`^"-?(ERR|ASK|MOVED|REDIRECT|BUSY[A-Z]*|CLUSTERDOWN|CROSSSLOT|EXECABORT|LOADING|` +
		`MASTERDOWN|MISCONF|NO(AUTH|PERM|PSYNC|REPLICAS|FEED|GROUP|SCRIPT)|OOM|TRYAGAIN|UNKNOWN|WRONG[A-Z]+|READONLY)[ "]`)
)

func TestToolsDoNotMatchTheTextOfErrors(t *testing.T) {
	for _, f := range slices.Concat(sources(t, "cmd"), sources(t, "internal/app/tools"), sources(t, "internal/app/clusterclient")) {
		if withinAny(path.Join(f.dir, f.name), textReaders) {
			continue
		}
		for _, n := range matchesOfErrorText(f) {
			t.Errorf("%s matches the text of an error: use errors.Is, or give the reply a code in errcode", f.position(n))
		}
	}
}

func matchesOfErrorText(f *file) (found []ast.Node) {
	ast.Inspect(f.tree, func(n ast.Node) bool {
		if matchesErrorText(n) {
			found = append(found, n)
		}
		return true
	})
	return found
}

func matchesErrorText(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		called, ok := n.Fun.(*ast.SelectorExpr)
		if !ok {
			return false
		}
		if pkg, ok := called.X.(*ast.Ident); ok && pkg.Name == "strings" && textMatchers.MatchString(called.Sel.Name) {
			return slices.ContainsFunc(n.Args, isErrorText) || slices.ContainsFunc(n.Args, isErrorCode)
		}
		return (called.Sel.Name == "Reply" || called.Sel.Name == "MatchString") && slices.ContainsFunc(n.Args, isErrorText)
	case *ast.BinaryExpr:
		_, isLiteral := n.Y.(*ast.BasicLit)
		return (n.Op == token.EQL || n.Op == token.NEQ) && (isErrorText(n.X) && isLiteral || isErrorCode(n.Y))
	case *ast.SwitchStmt:
		return isErrorText(n.Tag)
	case *ast.CaseClause:
		return slices.ContainsFunc(n.List, isErrorCode)
	}
	return false
}

func isErrorText(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	return ok && method.Sel.Name == "Error" && len(call.Args) == 0
}

func isErrorCode(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && errorCode.MatchString(literal.Value)
}

func TestMatchesOfErrorText(t *testing.T) {
	for statement, want := range map[string]int{
		`_ = strings.Contains(err.Error(), "gone")`: 1,
		`_ = strings.HasPrefix(v.Str, "MOVED ")`:    1,
		`_ = err.Error() == "gone"`:                 1,
		`_ = words[0] != "ASK"`:                     1,
		`_ = errcode.Reply(err.Error())`:            1,
		`switch code { case "NOAUTH": }`:            1,
		`_ = err.Error() != printed`:                0,
		`_ = strings.HasPrefix(line, "ASKING")`:     0,
		`c.Do("READONLY")`:                          0,
	} {
		f := parse(t, "internal/app/tools/x", "x.go", "package x\nfunc f() {\n"+statement+"\n}")
		if got := len(matchesOfErrorText(f)); got != want {
			t.Errorf("%s: %d matches", statement, got)
		}
	}
}
