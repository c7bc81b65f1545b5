package connect

import (
	"bytes"
	"cmp"
	"crypto/md5" // what S3 usually has as an ETag
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

const (
	// documentBytesMax limits a page of a listing, which has 1,000 names of at most 1,024 bytes.
	documentBytesMax = 16 << 20
	// errorBytesMax is how much of an object is searched for an error document.
	errorBytesMax = 64 << 10
)

// answerGuard turns a success that is none into status 500, which the client repeats and then reports.
//
// Amazon S3 may send status 200 before it knows the outcome, and then put an error document into the body, or break
// off. Amazon's SDKs change the status in the same way. The client that is used here looks only at copies, multipart
// uploads and deletions in bulk, and a store makes none of these requests.
type answerGuard struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (g answerGuard) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := g.next.RoundTrip(r)
	if err != nil || response.StatusCode/100 != 2 {
		return response, err
	}
	limit := int64(errorBytesMax)
	if isListing(r.URL.Query()) {
		limit = documentBytesMax
	}
	body := response.Body
	head, err := io.ReadAll(io.LimitReader(body, limit))
	if err != nil {
		_ = body.Close()
		return nil, fmt.Errorf("its answer broke off: %w", err)
	}
	f := findFailure(r, response, head)
	if f == nil {
		response.Body = struct {
			io.Reader
			io.Closer
		}{io.MultiReader(bytes.NewReader(head), body), body}
		return response, nil
	}
	_ = body.Close()
	f.Code = cmp.Or(f.Code, "InternalError")
	f.Message = fmt.Sprintf("(sent as status %d) %s", response.StatusCode, f.Message)
	text, err := xml.Marshal(f)
	if err != nil {
		return nil, err
	}
	response.StatusCode, response.Status = http.StatusInternalServerError, "500 Internal Server Error"
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(text)), int64(len(text))
	return response, nil
}

// failure is the error document of S3.
type failure struct {
	XMLName       xml.Name `xml:"Error"`
	Code, Message string
}

// document has those elements of any answer in XML that tell whether the answer is whole.
type document struct {
	XMLName       xml.Name
	Code, Message string

	Name                     string
	IsTruncated              *bool
	KeyCount                 int
	Contents, CommonPrefixes []struct{}

	NextContinuationToken, NextKeyMarker string
	NextVersionID                        string `xml:"NextVersionIdMarker"`
}

func isListing(query url.Values) bool { return query.Has("list-type") || query.Has("versions") }

// findFailure returns nil if an answer with a status of success is one. head is the beginning of the body.
func findFailure(r *http.Request, response *http.Response, head []byte) *failure {
	var d document
	var malformed error
	// The decoder skips leading text, and so would find a document among the values in an object.
	if bytes.HasPrefix(bytes.TrimLeft(head, "\ufeff \t\r\n"), []byte("<")) {
		malformed = xml.Unmarshal(head, &d)
	}
	root, query, etag := d.XMLName.Local, r.URL.Query(), strings.Trim(response.Header.Get("ETag"), `"`)
	sum := md5.Sum(head)
	why := ""
	switch {
	case root == "Error" && etag != hex.EncodeToString(sum[:]): // With that ETag, the document is the stored object.
		return &failure{Code: d.Code, Message: d.Message}
	case isListing(query):
		why = d.flawOfPage(query)
		if malformed != nil || !strings.HasPrefix(root, "List") {
			why = "the answer is not a whole page of a listing"
		}
	case query.Has("location"):
		if malformed != nil || root != "LocationConstraint" {
			why = "the answer does not name a region"
		}
	case r.Method == http.MethodGet:
		if response.StatusCode != http.StatusOK {
			why = "the answer is not the whole object"
		}
	case len(head) > 0 && (etag == "" || malformed != nil || strings.EqualFold(root, "html")):
		// Amazon confirms an upload or a deletion without a body. Blanks only keep a connection alive.
		why = "the answer does not confirm the request"
	}
	if why == "" {
		return nil
	}
	return &failure{Message: why}
}

// flawOfPage says why a page would end its listing early, or never. Some services omit a false IsTruncated.
func (d *document) flawOfPage(query url.Values) string {
	next := [3]string{d.NextContinuationToken, d.NextKeyMarker, d.NextVersionID}
	asked := [3]string{query.Get("continuation-token"), query.Get("key-marker"), query.Get("version-id-marker")}
	hasNext := d.NextContinuationToken != "" || d.NextKeyMarker != ""
	switch {
	case d.IsTruncated == nil && (hasNext || d.Name == ""):
		return "the page does not say whether the listing goes on"
	case d.IsTruncated != nil && *d.IsTruncated && (!hasNext || next == asked):
		return "the page does not say where the listing goes on"
	case d.KeyCount > len(d.Contents)+len(d.CommonPrefixes):
		return "the page has fewer objects than it counts"
	}
	return ""
}
