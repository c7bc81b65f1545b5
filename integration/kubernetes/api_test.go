//go:build kubernetes && linux

package kubernetes

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"time"
)

// object is a Kubernetes object as the tests send it. They read objects into the types below, which have only the
// fields in use.
type object = map[string]any

type metadata struct {
	Name, Namespace, UID       string
	Labels, Annotations        map[string]string
	Generation                 int
	DeletionTimestamp          string
	DeletionGracePeriodSeconds int
}

type list[T any] struct{ Items []T }

type pod struct {
	Metadata metadata
	Spec     struct {
		NodeName, Hostname, RestartPolicy string
		SecurityContext                   struct{ RunAsUser, RunAsGroup int }
		InitContainers, Containers        []container
		Volumes                           []volume
	}
	Status struct {
		PodIP             string
		ContainerStatuses []struct{ Ready bool }
	}
}

func (p *pod) ready() bool {
	containers := p.Status.ContainerStatuses
	return p.Metadata.DeletionTimestamp == "" && len(containers) > 0 && containers[0].Ready
}

type container struct {
	Name, Image   string
	RestartPolicy string
	Args          []string
	Env           []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef     *fieldRef
			SecretKeyRef *struct {
				Name, Key string
				Optional  bool
			}
		}
	}
	Resources struct{ Requests map[string]string }
	EnvFrom   []struct{ SecretRef struct{ Name string } }
	Ports     []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts                                []struct{ Name, MountPath string }
	StartupProbe, ReadinessProbe, LivenessProbe *probe
	Lifecycle                                   struct {
		PreStop struct{ Sleep struct{ Seconds int } }
	}
}

type fieldRef struct{ FieldPath string }

type probe struct {
	HTTPGet                                         struct{ Path, Port, Scheme string }
	PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

type volume struct {
	Name string
	fileSources
	Projected             struct{ Sources []fileSources }
	PersistentVolumeClaim *struct{ ClaimName string }
}

type fileSources struct{ ConfigMap, Secret, DownwardAPI *fileSource }

type fileSource struct {
	Name, SecretName string
	Optional         bool
	Items            []struct {
		Key, Path string
		FieldRef  fieldRef
	}
}

type claim struct {
	Metadata metadata
	Spec     struct {
		VolumeName, StorageClassName string
		AccessModes                  []string
		Resources                    struct{ Requests object }
	}
}

// apiClient speaks to the API server. It is safe for concurrent use.
type apiClient struct {
	http  *http.Client
	token string
}

// apiError is an answer other than success.
type apiError struct {
	code int
	text string
}

func (e *apiError) Error() string { return fmt.Sprintf("%d %s", e.code, e.text) }

func isNotFound(err error) bool {
	e, ok := errors.AsType[*apiError](err)
	return ok && e.code == http.StatusNotFound
}

func (a *apiClient) send(method, path string, body any) (io.ReadCloser, error) {
	var content []byte
	if body != nil {
		var err error
		if content, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequest(method, apiURL+path, bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+a.token)
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := a.http.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return nil, fmt.Errorf("%s %s: %w", method, path, &apiError{resp.StatusCode, string(text)})
	}
	return resp.Body, nil
}

// do sends a request and drops the answer.
func (a *apiClient) do(method, path string, body any) error {
	r, err := a.send(method, path, body)
	if err != nil {
		return err
	}
	return r.Close()
}

func get[T any](path string) (v T, err error) {
	r, err := api.send(http.MethodGet, path, nil)
	if err != nil {
		return v, err
	}
	defer r.Close()
	err = json.NewDecoder(r).Decode(&v)
	return v, err
}

// watch calls seen for each object of a collection, and again for each change, for as long as the process lives.
func watch[T any](path string, seen func(v T, deleted bool)) {
	r, err := api.send(http.MethodGet, path+"?watch=1&resourceVersion=0&timeoutSeconds=86400", nil)
	if err == nil {
		for events := json.NewDecoder(r); err == nil; {
			var e struct {
				Type   string
				Object T
			}
			if err = events.Decode(&e); err == nil {
				seen(e.Object, e.Type == "DELETED")
			}
		}
	}
	log.Fatalf("watch %s: %v", path, err) // The stand-ins would go on with an old view.
}

func core(namespace, resource string) string {
	return "/api/v1/namespaces/" + namespace + "/" + resource
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
