auth_url: http://{{.At "keystone"}}
username: admin
password: {{.Password}}
project_name: admin
user_domain_id: default
project_domain_id: default
service_token_roles: [service]
service_token_roles_required: true
