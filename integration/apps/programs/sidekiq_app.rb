# A job of Sidekiq at the default settings. The command sidekiq loads this file as a worker, and ruby as a producer.
# The package comment in ../doc.go describes the variables and the events.
ENV["REDIS_URL"] = "redis://#{ENV.fetch("APP_ADDR")}"
require "sidekiq"

Redis.silence_deprecations = true # Sidekiq 6.4 would print three warnings for each job.

def report(*words) = File.write(ENV.fetch("APP_EVENTS"), "#{words.join(" ").tr("\n", " ")}\n", mode: "a")

class ReportingJob
  include Sidekiq::Worker

  def perform(job) = report("done", job)
end

def milliseconds = Process.clock_gettime(Process::CLOCK_MONOTONIC, :millisecond)

def send_job(job)
  report("send", job)
  began = milliseconds
  ReportingJob.perform_async(job)
  report("ok", job, milliseconds - began)
rescue => e
  report("fail", job, "#{e.class}: #{e.message}")
end

unless Sidekiq.server?
  lanes = Integer(ENV.fetch("APP_LANES"))
  pause = Integer(ENV.fetch("APP_PAUSE_MS")) / 1000.0
  lanes.times do |lane|
    Thread.new do
      (0..).each do |n|
        send_job("job-#{Process.pid}-#{lane}-#{n}")
        sleep pause
      end
    end
    sleep pause / lanes
  end
  sleep
end
