package inject

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

const (
	programVolume    = "supercluster-bin"
	tempVolume       = "supercluster-tmp"
	credentialVolume = "supercluster-credentials"

	programDir    = "/supercluster/bin"
	credentialDir = "/supercluster/credentials"

	transparentFlag = "--transparent"
)

func ownVolume(name string) bool {
	return name == programVolume || name == tempVolume || name == credentialVolume || name == resolverVolume
}

// Credentials returns a volume with the files `token` and [CAKey], with which a proxy connects to the servers.
func (c *Config) Credentials() *corev1.ProjectedVolumeSource {
	return &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
		{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{Audience: c.Audience, ExpirationSeconds: new(int64(3600)), Path: "token"}},
		{ConfigMap: &corev1.ConfigMapProjection{
			LocalObjectReference: corev1.LocalObjectReference{Name: CAConfigMap}, Items: []corev1.KeyToPath{{Key: CAKey, Path: CAKey}},
		}},
	}}
}

func (c *Config) volumes(o *options, programMedium corev1.StorageMedium) (all []corev1.Volume) {
	if !o.builtin() {
		all = append(all, emptyDir(programVolume, programMedium))
	}
	// The proxy keeps secrets in its temporary directory, which must not reach a disk.
	return append(all, emptyDir(tempVolume, corev1.StorageMediumMemory),
		corev1.Volume{Name: credentialVolume, VolumeSource: corev1.VolumeSource{Projected: c.Credentials()}})
}

func emptyDir(name string, medium corev1.StorageMedium) corev1.Volume {
	return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: medium}}}
}

// programMounts returns the mount for the copy of the program, if there is one.
func programMounts(o *options, readOnly bool) []corev1.VolumeMount {
	if o.builtin() {
		return nil
	}
	return []corev1.VolumeMount{{Name: programVolume, MountPath: programDir, ReadOnly: readOnly}}
}

// confined returns a context that meets the Pod Security level `restricted`.
func confined() *corev1.SecurityContext {
	return &corev1.SecurityContext{
		RunAsUser: new(int64(proxyUID)), RunAsGroup: new(int64(proxyGID)), RunAsNonRoot: new(true),
		AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
		Capabilities:   &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
}

func initArgs(o *options) []string {
	if !o.transparent {
		return []string{"proxy", "install", programDir}
	}
	args := []string{"proxy", "redirect", fmt.Sprint("--proxy-uid=", proxyUID), fmt.Sprint("--proxy-gid=", proxyGID)}
	if !o.builtin() {
		args = append(args, "--install-to="+programDir)
	}
	return append(append(args, "--redirect-ssh", "--allow-inbound-port=1-65535"), o.exclusions...)
}

func (c *Config) initContainer(o *options, resources corev1.ResourceRequirements) corev1.Container {
	security := confined()
	if o.transparent { // Kubernetes gives capabilities only to root
		security.RunAsUser, security.RunAsNonRoot = new(int64(0)), new(false)
		security.Capabilities.Add = []corev1.Capability{"NET_ADMIN"}
	}
	return corev1.Container{
		Name: InitContainer, Image: c.Image, Args: initArgs(o), SecurityContext: security, Resources: resources,
		VolumeMounts:             programMounts(o, false),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
}

func (c *Config) proxyArgs(namespace, service string, o *options) []string {
	args := []string{
		"proxy", "run", "$(POD_NAME)", "--service=" + service, "--instance=$(POD_NAME)", "--tenant=" + c.Tenant, "--namespace=" + namespace,
		"--server=" + strings.Join(c.Servers, ","), "--ca=" + credentialDir + "/" + CAKey, "--token-file=" + credentialDir + "/token",
		fmt.Sprint("--status-listen=:", statusPort),
		"--min-drain=0s", // SIGTERM arrives after the application has exited
	}
	if o.builtin() {
		args = append(args, builtinFlag)
	}
	if o.transparent {
		args = append(args, transparentFlag)
	}
	for _, upstream := range o.upstreams {
		args = append(args, "--upstream="+upstream)
	}
	return args
}

func (c *Config) proxyContainer(o *options, args []string, resources corev1.ResourceRequirements) corev1.Container {
	image, program := c.ProxyImage, o.program()
	if o.builtin() {
		image = c.Image
	}
	return corev1.Container{
		Name: ProxyContainer, Image: image, Command: []string{program}, Args: args,
		RestartPolicy: new(corev1.ContainerRestartPolicyAlways), SecurityContext: confined(), Resources: resources,
		Env: []corev1.EnvVar{{Name: "POD_NAME", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"}}}},
		// A restart does not help a proxy that waits for the servers. A readiness probe would only delay
		// the pod: the container is unready until this probe passes, also after a restart.
		StartupProbe:  &corev1.Probe{ProbeHandler: corev1.ProbeHandler{HTTPGet: statusRequest("/ready")}, PeriodSeconds: 1, FailureThreshold: 86400},
		LivenessProbe: &corev1.Probe{ProbeHandler: corev1.ProbeHandler{HTTPGet: statusRequest("/live")}, TimeoutSeconds: 5, FailureThreshold: 6},
		Lifecycle: &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{
			Exec: &corev1.ExecAction{Command: []string{program, "proxy", "drain", fmt.Sprint("--status=127.0.0.1:", statusPort)}},
		}},
		VolumeMounts: append(programMounts(o, true),
			corev1.VolumeMount{Name: credentialVolume, MountPath: credentialDir, ReadOnly: true},
			corev1.VolumeMount{Name: tempVolume, MountPath: "/tmp"}),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
}

func statusRequest(path string) *corev1.HTTPGetAction {
	return &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(statusPort), Scheme: corev1.URISchemeHTTP}
}
