package openstack

// These types hold the parts of Keystone's responses that this package reads.

type tokenResponse struct {
	Token struct {
		Catalog []struct {
			Type      string `json:"type"`
			Endpoints []struct {
				Interface string `json:"interface"`
				Region    string `json:"region"`
				RegionID  string `json:"region_id"`
				URL       string `json:"url"`
			} `json:"endpoints"`
		} `json:"catalog"`
	} `json:"token"`
}

type errorResponse struct {
	Error struct {
		Message string `json:"message"`
	} `json:"error"`
}

type rolesResponse struct {
	Roles []struct {
		ID string `json:"id"`
	} `json:"roles"`
}

type assignmentsResponse struct {
	Assignments []assignment `json:"role_assignments"`
}

type assignment struct {
	User  namedID `json:"user"`
	Scope struct {
		Project namedID `json:"project"`
	} `json:"scope"`
}

type namedID struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}
