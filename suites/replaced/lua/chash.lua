-- Picks an endpoint by the hash of a key. It replaces a library that ingress-nginx loads and Debian lacks.
local Balancer = {}
Balancer.__index = Balancer

function Balancer.new(_, nodes)
  return setmetatable({ nodes = nodes }, Balancer)
end

function Balancer:reinit(nodes)
  self.nodes = nodes
end

function Balancer:find(key)
  local best
  for endpoint in pairs(self.nodes) do
    if not best or ngx.md5(key .. endpoint) > ngx.md5(key .. best) then best = endpoint end
  end
  return best
end

return Balancer
