package s3test

import (
	"crypto/md5" // S3's checksum of a request
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// The only bucket of a Server, and the keys that it takes. It checks the key's id, but not the signature.
const (
	Bucket    = "redoubt-test"
	AccessKey = "redoubt-test-key"
	SecretKey = "redoubt-test-secret"
)

// pageKeys is the length of a page of a listing. It is small, so that every test meets several.
const pageKeys = 7

// Env returns the environment of a client. It has static keys, and keeps the client from asking a cloud for others.
func Env() []string {
	return []string{
		"AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey, "AWS_SESSION_TOKEN=",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_WEB_IDENTITY_TOKEN_FILE=", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=",
		"AWS_CONTAINER_CREDENTIALS_FULL_URI=", "AWS_SHARED_CREDENTIALS_FILE=/dev/null", "AWS_CONFIG_FILE=/dev/null",
		"AWS_PROFILE=", "AWS_DEFAULT_PROFILE=", "AWS_CA_BUNDLE=",
	}
}

// Setenv gives the process of a test that environment.
func Setenv(t interface{ Setenv(name, value string) }) {
	for _, v := range Env() {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
}

// Error is what a Fault returns to make a Server answer with an error of S3. Any other error closes the connection.
type Error struct {
	Status int `xml:"-"`
	Code   string
}

func (e Error) Error() string { return fmt.Sprintf("%d %s", e.Status, e.Code) }

// Server serves a Memory as an S3 bucket.
type Server struct {
	Memory
	http *httptest.Server
}

// NewServer starts a server on a free port of loopback.
func NewServer() *Server {
	s := &Server{}
	s.http = httptest.NewServer(http.HandlerFunc(s.serve))
	return s
}

// URL returns the URL of a prefix in the bucket.
func (s *Server) URL(prefix string) string {
	return fmt.Sprintf("s3://%s/%s?endpoint=%s", Bucket, prefix, s.http.URL)
}

// Close stops the server.
func (s *Server) Close() {
	s.http.CloseClientConnections()
	s.http.Close()
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	var answer Error
	switch err := s.handle(w, r); {
	case err == nil:
		return
	case errors.Is(err, objstore.ErrNotFound):
		answer = Error{http.StatusNotFound, "NoSuchKey"}
	case !errors.As(err, &answer):
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(answer.Status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>said the test</Message></Error>", answer.Code)
}

func (s *Server) handle(w http.ResponseWriter, r *http.Request) error {
	bucket, name, _ := strings.Cut(r.URL.Path[1:], "/")
	switch signature := r.Header.Get("Authorization"); {
	case signature == "":
		return Error{http.StatusForbidden, "AccessDenied"}
	case !strings.Contains(signature, "Credential="+AccessKey+"/"):
		return Error{http.StatusForbidden, "InvalidAccessKeyId"}
	case bucket != Bucket:
		return Error{http.StatusNotFound, "NoSuchBucket"}
	case r.Method == http.MethodGet && r.URL.Query().Get("list-type") == "2":
		return s.list(w, r)
	case r.URL.RawQuery != "":
	case r.Method == http.MethodGet:
		return s.get(w, r, name)
	case r.Method == http.MethodPut:
		return s.put(r, name)
	case r.Method == http.MethodDelete:
		err := s.Delete(r.Context(), name)
		if err == nil {
			w.WriteHeader(http.StatusNoContent)
		}
		return err
	}
	return Error{http.StatusNotImplemented, "NotImplemented"}
}

func (s *Server) get(w http.ResponseWriter, r *http.Request, name string) error {
	data, err := s.Get(r.Context(), name)
	if err != nil && err != (Unanswered{}) {
		return err
	}
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	if err != nil {
		data = data[:len(data)/2]
	}
	_, _ = w.Write(data)
	_ = http.NewResponseController(w).Flush()
	return err
}

// put requires the MD5, as a bucket with object lock does.
func (s *Server) put(r *http.Request, name string) error {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	if sum := md5.Sum(data); r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]) {
		return Error{http.StatusBadRequest, "BadDigest"}
	}
	return s.Put(r.Context(), name, data)
}

func (s *Server) list(w http.ResponseWriter, r *http.Request) error {
	objects, err := s.List(r.Context(), r.URL.Query().Get("prefix"))
	if err != nil {
		return err
	}
	slices.SortFunc(objects, func(a, b objstore.Object) int { return strings.Compare(a.Name, b.Name) })
	type content struct {
		Key  string
		Size int64
	}
	var page struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		Contents              []content
		IsTruncated           bool
		NextContinuationToken string `xml:",omitempty"`
	}
	for _, o := range objects {
		if len(page.Contents) == pageKeys {
			page.IsTruncated, page.NextContinuationToken = true, page.Contents[pageKeys-1].Key
			break
		}
		if o.Name > r.URL.Query().Get("continuation-token") {
			page.Contents = append(page.Contents, content{o.Name, o.Size})
		}
	}
	return xml.NewEncoder(w).Encode(page)
}
