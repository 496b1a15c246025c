package cloud

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/treenode/treenode/scripts/stage"
)

// proxyPage is the page of the manual that has the example for haproxy.
const proxyPage = "docs/operating/load-balancer.md"

// proxyConfig returns the first code block below the page's heading "haproxy", with the given addresses and certificate.
func proxyConfig(listen, certificate string, servers []string) (string, error) {
	text, err := os.ReadFile(proxyPage)
	if err != nil {
		return "", err
	}
	_, section, _ := strings.Cut(string(text), "\n## haproxy\n")
	_, example, _ := strings.Cut(section, "```\n")
	example, _, found := strings.Cut(example, "```\n")
	if !found {
		return "", fmt.Errorf("%s has no example of haproxy", proxyPage)
	}
	changes := [][2]string{{"bind :8780", "bind " + listen}, {"/etc/haproxy/cloud.pem", certificate}}
	for i, server := range servers {
		changes = append(changes, [2]string{fmt.Sprintf("10.0.0.%d:8778", i+1), server})
	}
	for _, change := range changes {
		if strings.Count(example, change[0]) != 1 {
			return "", fmt.Errorf("the example of haproxy in %s does not have %q once", proxyPage, change[0])
		}
		example = strings.Replace(example, change[0], change[1], 1)
	}
	return example, nil
}

// startProxy starts haproxy with the manual's example.
func (p *controlPlane) startProxy(ctx context.Context, nodes *stage.Cluster) error {
	var servers []string
	for i := range nodes.Len() {
		servers = append(servers, strings.TrimPrefix(nodes.Endpoint(i), "http://"))
	}
	certificate := p.path("certs/proxy/api.pem")
	example, err := proxyConfig(p.At("placement"), certificate, servers)
	if err != nil {
		return err
	}
	if err := errors.Join(p.createProxyCert(ctx, certificate), p.write("haproxy.cfg", example)); err != nil {
		return err
	}
	return p.start("haproxy", nil, filepath.Join(p.Unpacked, "usr/sbin/haproxy"), "-db", "-f", p.path("haproxy.cfg"))
}

// createProxyCert writes the proxy's certificate and key to one file.
func (p *controlPlane) createProxyCert(ctx context.Context, file string) error {
	certs := p.path("certs")
	if err := run(ctx, nil, p.treenode, "cert", "ca", "--dir", certs); err != nil {
		return err
	}
	if err := run(ctx, nil, p.treenode, "cert", "node", "proxy", "--dir", certs, "--host", "127.0.0.1"); err != nil {
		return err
	}
	pair := ""
	for _, part := range []string{"api.crt", "api.key"} {
		text, err := os.ReadFile(filepath.Join(certs, "proxy", part))
		if err != nil {
			return err
		}
		pair += string(text)
	}
	return os.WriteFile(file, []byte(pair), 0o600) //nolint:gosec // a name of this package's own
}
