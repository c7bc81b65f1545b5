// Package kubernetes tests the Helm chart with the real helm, etcd, API server, controller manager and scheduler. It
// needs root and the build tag "kubernetes"; make test-kubernetes supplies the tag and the programs.
//
// Everything runs in private network, mount and PID namespaces. There is no container engine, so the files named
// standin_* play the kubelet, a volume provisioner, DNS and kube-proxy. Each test has its own Kubernetes namespace and
// hosts. docs/operate/KUBERNETES.md lists what is real and what is not.
package kubernetes
