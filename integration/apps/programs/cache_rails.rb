# Rails's part in TestFrameworksKeepWhatIsNoCache, which describes the variables and the output.
require "active_support/all"
require "action_dispatch"
require "rack/mock"

cache = ActiveSupport::Cache.lookup_store(
  :redis_cache_store,
  url: "redis://#{ENV.fetch("APP_ADDR")}", namespace: "cache", expires_in: 1.day,
  timeout: 30, error_handler: ->(exception:, **) { raise exception }
)

# The application counts the requests of a session.
counter = ->(env) { [200, {}, [(env["rack.session"]["visits"] = env["rack.session"]["visits"].to_i + 1).to_s]] }
site = Rack::MockRequest.new(ActionDispatch::Cookies.new(ActionDispatch::Session::CacheStore.new(counter, cache: cache)))
cookie = site.get("/")["Set-Cookie"].split(";").first
take_lock = -> { cache.write("lock:report", "owner", unless_exist: true, expires_in: 1.hour) }
take_lock.call or raise "the lock is taken"

Integer(ENV.fetch("APP_PAGES")).times do |i|
  cache.write("page#{i}", Random.bytes(Integer(ENV.fetch("APP_PAGE_BYTES")))) or raise "a write has failed"
end

puts "page" unless cache.exist?("page0")
puts "lock" if take_lock.call
puts "session" unless site.get("/", "HTTP_COOKIE" => cookie).body == "2"
