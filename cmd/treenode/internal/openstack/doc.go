// Package openstack finds a cloud's settings the way the openstack command does, in
// OS_* variables and clouds.yaml. It logs in to Keystone and reads the service
// catalogue.
//
// # Guarantees
//
//   - Nothing is sent until a token is needed.
//   - A token is cached only in its Login, in memory.
//   - Errors never contain passwords, secrets or tokens.
//   - Redirects are not followed, because they could send a password to another
//     host.
//
// # Known limits
//
// Only Keystone v3 is supported, with a password, an application credential or
// another token. Vendor profiles are not supported. Certificates are always
// verified.
package openstack
