//go:build kubernetes && linux

package kubernetes

import (
	"cmp"
	"errors"
	"fmt"
	"log"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

// startProvisioner plays two storage classes. Like a cloud's disk, a volume of the default class belongs to the zone of
// the host that the scheduler has chosen for its first pod. One of the class "local" belongs to that host. A volume's
// data are a directory of the same name.
func startProvisioner() error {
	done := map[string]bool{}
	go watch("/api/v1/persistentvolumeclaims", func(c claim, _ bool) {
		m := c.Metadata
		if host := m.Annotations["volume.kubernetes.io/selected-node"]; host != "" && !done[m.UID] {
			done[m.UID] = true
			if err := provision(c, host); err != nil {
				log.Fatal(err)
			}
		}
	})
	return errors.Join(addStorageClass("zonal", true), addStorageClass("local", false))
}

func addStorageClass(name string, isDefault bool) error {
	notes := object{"storageclass.kubernetes.io/is-default-class": fmt.Sprint(isDefault)}
	return api.do(http.MethodPost, "/apis/storage.k8s.io/v1/storageclasses", object{
		"metadata":    object{"name": name, "annotations": notes},
		"provisioner": "test/" + name, "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": true,
	})
}

func provision(c claim, host string) error {
	m, name := c.Metadata, "pv-"+c.Metadata.UID
	reach := object{"key": zoneLabel, "operator": "In", "values": []string{zoneOf(host)}}
	switch {
	case c.Spec.AccessModes[0] == "ReadWriteMany": // A shared file system serves all zones.
		reach = object{"key": zoneLabel, "operator": "Exists"}
	case c.Spec.StorageClassName == "local":
		reach = object{"key": hostLabel, "operator": "In", "values": []string{host}}
	}
	terms := []object{{"matchExpressions": []object{reach}}}
	return errors.Join(os.MkdirAll(inWork("volumes", name, "lost+found"), 0o700),
		api.do(http.MethodPost, "/api/v1/persistentvolumes", object{"metadata": object{"name": name}, "spec": object{
			"storageClassName": c.Spec.StorageClassName, "capacity": c.Spec.Resources.Requests, "accessModes": c.Spec.AccessModes,
			"claimRef":     object{"namespace": m.Namespace, "name": m.Name, "uid": m.UID},
			"hostPath":     object{"path": inWork("volumes", name)},
			"nodeAffinity": object{"required": object{"nodeSelectorTerms": terms}},
		}}))
}

func claimDir(namespace, name string) (string, error) {
	c, err := get[claim](core(namespace, "persistentvolumeclaims/"+name))
	if err == nil && c.Spec.VolumeName == "" {
		err = fmt.Errorf("the claim %s is not bound", name)
	}
	return inWork("volumes", c.Spec.VolumeName), err
}

func readSecret(namespace, name string) (map[string]string, error) {
	s, err := get[struct{ Data map[string][]byte }](core(namespace, "secrets/"+name))
	data := map[string]string{}
	for key, value := range s.Data {
		data[key] = string(value)
	}
	return data, err
}

// field implements the downward API.
func (p *pod) field(ref fieldRef) string {
	path, key, _ := strings.Cut(strings.TrimSuffix(ref.FieldPath, "']"), "['")
	return map[string]string{
		"metadata.name": p.Metadata.Name, "metadata.labels": p.Metadata.Labels[key],
		"metadata.annotations": p.Metadata.Annotations[key], "metadata.namespace": p.Metadata.Namespace,
	}[path]
}

// files returns the contents of a ConfigMap, Secret or downward API volume by path.
func (p *pod) files(from fileSources) (map[string]string, error) {
	var all struct{ Data map[string]string }
	var err error
	source := cmp.Or(from.ConfigMap, from.Secret, from.DownwardAPI)
	switch namespace := p.Metadata.Namespace; source {
	case nil:
		return nil, nil
	case from.ConfigMap:
		all, err = get[struct{ Data map[string]string }](core(namespace, "configmaps/"+source.Name))
	case from.Secret:
		all.Data, err = readSecret(namespace, cmp.Or(source.Name, source.SecretName))
	}
	if isNotFound(err) && source.Optional {
		return nil, nil
	}
	if err != nil || len(source.Items) == 0 {
		return all.Data, err
	}
	files := map[string]string{}
	for _, item := range source.Items {
		content, ok := all.Data[item.Key]
		if source == from.DownwardAPI {
			content = p.field(item.FieldRef)
		} else if !ok {
			return nil, fmt.Errorf("%s has no key %s", source.Name, item.Key)
		}
		files[item.Path] = content
	}
	return files, nil
}

// prepare creates or refreshes a volume, and returns its directory.
func (p *pod) prepare(v volume) (string, error) {
	dir := inWork("pods", p.Metadata.UID, "volumes", v.Name)
	err := os.MkdirAll(dir, 0o755)
	if v.PersistentVolumeClaim != nil {
		dir, err = claimDir(p.Metadata.Namespace, v.PersistentVolumeClaim.ClaimName)
	}
	files := map[string]string{}
	for _, source := range append(v.Projected.Sources, v.fileSources) {
		more, failure := p.files(source)
		maps.Copy(files, more)
		err = errors.Join(err, failure)
	}
	switch {
	case err != nil:
		return "", err
	case len(files) == 0:
		uid, gid := p.user()
		return dir, os.Chown(dir, uid, gid)
	}
	return dir, project(dir, files)
}

// project switches all files of a volume at once, with the kubelet's layout of links.
func project(dir string, files map[string]string) error {
	changed := false
	for name, content := range files {
		old, err := os.ReadFile(filepath.Join(dir, name))
		changed = changed || err != nil || string(old) != content
	}
	if !changed {
		return nil
	}
	version, err := os.MkdirTemp(dir, "..version")
	if err != nil {
		return err
	}
	for name, content := range files {
		err = errors.Join(err, writeFile(filepath.Join(version, name), content))
		_ = os.Symlink("..data/"+name, filepath.Join(dir, name)) // It exists from the second version on.
	}
	next := filepath.Join(dir, "..next")
	return errors.Join(err, os.Chmod(version, 0o755), os.Symlink(filepath.Base(version), next),
		os.Rename(next, filepath.Join(dir, "..data")))
}
