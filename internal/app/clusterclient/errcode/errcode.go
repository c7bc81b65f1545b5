// Package errcode is the one place where the tools read the text of an error reply, be it of Redoubt or of Redis.
//
// Take the Reply from an error with Of, from a value with OfValue, or from a bare text by conversion, and ask it:
//
//	errcode.Is(err, errcode.NoPerm, errcode.UnknownCommand)
//	errcode.OfValue(v).Is(errcode.BusyKey)
//	to, ok := errcode.Reply(text).Redirect(from)
//
// An error must wrap a respclient.ReplyError, as those of respclient.Check do, or a clusterclient.Refusal. A refusal
// that has no code of its own gets one in phrases.go. Package retry says whether an error may pass.
package errcode

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Code names a kind of refusal.
type Code string

// The codes that are the first word of a reply.
const (
	Ask         Code = "ASK"
	Busy        Code = "BUSY"
	BusyGroup   Code = "BUSYGROUP"
	BusyKey     Code = "BUSYKEY"
	ClusterDown Code = "CLUSTERDOWN"
	CrossSlot   Code = "CROSSSLOT"
	Err         Code = "ERR"
	FeedGap     Code = changefeed.CodeGap
	Loading     Code = "LOADING"
	MasterDown  Code = "MASTERDOWN"
	Misconf     Code = "MISCONF"
	Moved       Code = "MOVED"
	NoAuth      Code = "NOAUTH"
	NoFeed      Code = changefeed.CodeNoFeed
	BusyFeed    Code = "BUSYFEED"
	NoLink      Code = "NOMASTERLINK"
	NoPerm      Code = "NOPERM"
	NoPsync     Code = "NOPSYNC"
	NoReplicas  Code = "NOREPLICAS"
	OOM         Code = "OOM"
	ReadOnly    Code = "READONLY"
	Redirected  Code = "REDIRECT"
	TryAgain    Code = "TRYAGAIN"
	Unknown     Code = "UNKNOWN" // The write may or may not have been applied.
	WrongPass   Code = "WRONGPASS"
	WrongType   Code = "WRONGTYPE"
)

// Reply is the text of an error reply. The empty Reply stands for none, and has no code.
type Reply string

// Of returns the error reply that err wraps.
func Of(err error) Reply {
	if carrier, ok := errors.AsType[Carrier](err); ok {
		return carrier.ErrorReply()
	}
	text, _ := errors.AsType[respclient.ReplyError](err)
	return Reply(text)
}

// Carrier is an error that stands for an error reply.
type Carrier interface {
	error
	ErrorReply() Reply
}

// OfValue returns the text of v if it is an error reply.
func OfValue(v respclient.Value) Reply {
	if !v.IsError() {
		return ""
	}
	return Reply(v.Str)
}

// Is reports whether err wraps an error reply that has one of the codes.
func Is(err error, codes ...Code) bool { return Of(err).Is(codes...) }

// Cause returns the refusal that the reply stands for, and else the reply itself. A discarded transaction may name a
// refusal, and the proxy's "NOTAPPLIED loading: text" stands for "LOADING text".
func (r Reply) Cause() Reply {
	if reworded, ok := strings.CutPrefix(string(r), "NOTAPPLIED "); ok {
		code, text, _ := strings.Cut(reworded, ": ")
		return Reply(strings.ToUpper(code) + " " + text)
	}
	return Reply(strings.TrimPrefix(string(r), "EXECABORT Transaction discarded because of: "))
}

// Code returns the first word of the reply's Cause.
func (r Reply) Code() Code {
	word, _, _ := strings.Cut(string(r.Cause()), " ")
	return Code(word)
}

// Detail returns what follows the Code.
func (r Reply) Detail() string {
	_, detail, _ := strings.Cut(string(r.Cause()), " ")
	return detail
}

// Is reports whether the reply has one of the codes.
func (r Reply) Is(codes ...Code) bool {
	return r != "" && slices.ContainsFunc(codes, func(code Code) bool {
		if matches, isPhrase := phrases[code]; isPhrase {
			return matches(string(r.Cause()))
		}
		return code == r.Code()
	})
}

// Redirect is where a server sends a command.
type Redirect struct {
	Addr   string
	Asking bool // ASKING must precede the command, and the slot stays where it is
}

// Redirect reads MOVED, ASK or REDIRECT. A reply without a host means that of from, the server that has sent it.
func (r Reply) Redirect(from string) (to Redirect, ok bool) {
	words := strings.Fields(r.Detail())
	if !(r.Is(Moved, Ask) && len(words) == 2 || r.Is(Redirected) && len(words) == 1) {
		return to, false
	}
	endpoint := words[len(words)-1]
	colon := strings.LastIndexByte(endpoint, ':') // An IPv6 address comes without brackets.
	host := strings.Trim(endpoint[:max(colon, 0)], "[]")
	fromHost, _, _ := net.SplitHostPort(from)
	return Redirect{net.JoinHostPort(cmp.Or(host, fromHost), endpoint[colon+1:]), r.Is(Ask)}, true
}
