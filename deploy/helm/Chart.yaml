apiVersion: v2
name: supercluster
description: One region of SuperCluster, a service registry and service mesh control plane
type: application
version: 0.5.0
appVersion: "0.5.0"
kubeVersion: ">=1.27.0-0"
