package cloud

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/flavors"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/services"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/endpoints"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/roles"
	catalogue "github.com/gophercloud/gophercloud/v2/openstack/identity/v3/services"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/imagedata"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"
	"github.com/gophercloud/gophercloud/v2/pagination"
)

const (
	region = "here"
	// Flavors, by their ids.
	small, big = "small", "big"
)

// logIn authenticates the administrator.
func (p *controlPlane) logIn(ctx context.Context) (*gophercloud.ProviderClient, error) {
	return openstack.AuthenticatedClient(ctx, gophercloud.AuthOptions{
		IdentityEndpoint: "http://" + p.At("keystone") + "/v3", Username: "admin", Password: p.Password,
		DomainID: "default", TenantName: "admin", AllowReauth: true,
	})
}

// populateKeystone fills the catalogue and gives the administrator the service role, since all services
// log in as that user.
func (p *controlPlane) populateKeystone(ctx context.Context) error {
	provider, err := p.logIn(ctx)
	if err != nil {
		return err
	}
	identity, err := openstack.NewIdentityV3(provider, gophercloud.EndpointOpts{})
	if err != nil {
		return err
	}
	result, ok := provider.GetAuthResult().(tokens.CreateResult)
	if !ok {
		return errors.New("the token is not from Keystone")
	}
	me, errUser := result.ExtractUser()
	project, errProject := result.ExtractProject()
	role, errRole := roles.Create(ctx, identity, roles.CreateOpts{Name: "service"}).Extract()
	if err := errors.Join(errUser, errProject, errRole); err != nil {
		return err
	}
	if err := roles.Assign(ctx, identity, role.ID, roles.AssignOpts{UserID: me.ID, ProjectID: project.ID}).ExtractErr(); err != nil {
		return err
	}
	for kind, url := range map[string]string{
		"placement": "https://" + p.At("placement"),
		"compute":   "http://" + p.At("nova") + "/v2.1",
		"image":     "http://" + p.At("glance"),
		"network":   "http://" + p.At("neutron"),
	} {
		service, err := catalogue.Create(ctx, identity, catalogue.CreateOpts{Name: kind, Type: kind}).Extract()
		if err != nil {
			return err
		}
		for _, availability := range []gophercloud.Availability{gophercloud.AvailabilityPublic, gophercloud.AvailabilityInternal} {
			if err := endpoints.Create(ctx, identity, endpoints.CreateOpts{
				Availability: availability, Region: region, URL: url, ServiceID: service.ID,
			}).Err; err != nil {
				return err
			}
		}
	}
	return nil
}

// apis are the services as clients see them.
type apis struct {
	nova, placement *gophercloud.ServiceClient
	image           string
}

// connect logs in again, because the token carries the catalogue, and trusts the proxy's CA.
func (p *controlPlane) connect(ctx context.Context) (*apis, error) {
	provider, err := p.logIn(ctx)
	if err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(p.path("certs/api-ca.crt"))
	if err != nil {
		return nil, err
	}
	trusted := x509.NewCertPool()
	if !trusted.AppendCertsFromPEM(ca) {
		return nil, errors.New("the proxy's CA is not a certificate")
	}
	provider.HTTPClient = http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted, MinVersion: tls.VersionTLS12}}}
	where := gophercloud.EndpointOpts{Region: region}
	nova, errNova := openstack.NewComputeV2(provider, where)
	placement, errPlacement := openstack.NewPlacementV1(provider, where)
	glance, errGlance := openstack.NewImageV2(provider, where)
	if err := errors.Join(errNova, errPlacement, errGlance); err != nil {
		return nil, err
	}
	nova.Microversion, placement.Microversion = "2.92", "1.39"
	image, err := images.Create(ctx, glance, images.CreateOpts{Name: "tiny", ContainerFormat: "bare", DiskFormat: "raw"}).Extract()
	if err != nil {
		return nil, fmt.Errorf("an image: %w", err)
	}
	if err := imagedata.Upload(ctx, glance, image.ID, strings.NewReader("nothing boots from this")).ExtractErr(); err != nil {
		return nil, fmt.Errorf("an image: %w", err)
	}
	for size, id := range []string{small, big} {
		disk := size + 1
		if err := flavors.Create(ctx, nova, flavors.CreateOpts{ID: id, Name: id, VCPUs: size + 1, RAM: 128 << size, Disk: &disk}).Err; err != nil {
			return nil, fmt.Errorf("a flavor: %w", err)
		}
	}
	return &apis{nova, placement, image.ID}, nil
}

// waitForHosts waits until every nova-compute is up, and then registers the hosts with the scheduler.
func (p *controlPlane) waitForHosts(ctx context.Context, nova *gophercloud.ServiceClient) error {
	if err := p.until(ctx, func() error {
		all, err := list(ctx, services.List(nova, services.ListOpts{Binary: "nova-compute"}), services.ExtractServices)
		up := 0
		for _, service := range all {
			if service.State == "up" {
				up++
			}
		}
		if err == nil && up != len(hosts) {
			err = fmt.Errorf("%d of %d hosts are up", up, len(hosts))
		}
		return err
	}); err != nil {
		return err
	}
	return run(ctx, nil, p.program("nova", "manage", "cell_v2", "discover_hosts")...)
}

// list collects every page.
func list[V any](ctx context.Context, pager pagination.Pager, extract func(pagination.Page) ([]V, error)) ([]V, error) {
	var all []V
	err := pager.EachPage(ctx, func(_ context.Context, page pagination.Page) (bool, error) {
		part, err := extract(page)
		all = append(all, part...)
		return true, err
	})
	return all, err
}
