class ApplicationMailbox < ActionMailbox::Base
  routing all: :application
end
