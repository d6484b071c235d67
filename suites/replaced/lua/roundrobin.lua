-- Takes endpoints in turn. It replaces a library that ingress-nginx loads and Debian lacks.
local Balancer = {}
Balancer.__index = Balancer

function Balancer.new(_, nodes)
  local balancer = setmetatable({ turn = 0 }, Balancer)
  balancer:reinit(nodes)
  return balancer
end

function Balancer:reinit(nodes)
  self.nodes = nodes
  self.endpoints = {}
  for endpoint in pairs(nodes) do table.insert(self.endpoints, endpoint) end
end

function Balancer:find()
  self.turn = self.turn % #self.endpoints + 1
  return self.endpoints[self.turn]
end

return Balancer
